"""Options that would protect nothing."""
import keel
from sole import Sole


class Options(Sole):
    def test_a_security_option_without_effect_is_refused(self):
        for options in ({"tls_mode": "required"}, {"tls_mode": "required", "tls_directory": ""},
                        {"tls_mode": "optional"}, {"admin_token_file": "token"}, {"client_token_file": "token"}):
            with self.subTest(options), self.assertRaisesRegex(keel.InvalidError, "needs"):
                self.open(**options)
