"""Finds expressions that draw two random numbers in an order that the compiler may choose.

C++ does not order the arguments of a call, or the operands of most operators. A seed would then give one run with GCC
and another with Clang. The search reads the text, not the types. A draw is a call on a generator, a
call that is given one, or a call of a function or lambda that draws, in the same file or a header beside it.

usage: draw_order.py ROOT
"""
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

FOLDERS = ("src", "include", "apps/keel-sim", "examples", "tests")
TOKEN = re.compile(r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|\d[\w\'.]*|\'(?:\\.|[^\'\\\n])+\'|\w+'
                   r'|->|::|&&|\|\||<<|>>|[-+*/%|&^=!<>]=|\S', re.DOTALL)
DECLARATION = re.compile(r"\b(?:Random|mt19937(?:_64)?)&? (\w+)(?:[;,){]| =|\((?!\)|std::uint64_t))")
DRAWS = {"next", "below", "between", "chance", "pick"}
DRAWING_MEMBERS = {"random_number", "new_random", "any_member"}
CLOSING = {"(": ")", "[": "]", "{": "}"}
ORDERED = {"&&", "||", "?", ":", "<<", ">>", "=", "+=", "-=", "*=", "/=", "%=", "|=", "&=", "^="}
UNORDERED = {"+", "-", "*", "/", "%", "|", "&", "^", "==", "!=", "<", ">", "<=", ">="}
KEYWORDS = {"if", "for", "while", "switch", "catch", "constexpr", "TEST", "TEST_F", "TEST_P", "TYPED_TEST_P"}


@dataclass
class Token:
    """A word or an operator; or an opening bracket, with all that it encloses."""
    text: str
    line: int
    inside: list["Token"] = field(default_factory=list)


def parse(text: str, generators: set[str]) -> list[Token]:
    """Every generator gets the name `random`."""
    stack = [Token("", 0)]
    line, at = 1, 0
    for match in TOKEN.finditer(text):
        line, at = line + text.count("\n", at, match.start()), match.start()
        if match[0] == CLOSING.get(stack[-1].text):
            stack.pop()
        elif not match[0].startswith(("//", "/*")):
            stack[-1].inside.append(Token("random" if match[0] in generators else match[0], line))
            if match[0] in CLOSING:
                stack.append(stack[-1].inside[-1])
    return stack[0].inside


def split(tokens: list[Token], separators: set[str]) -> list[list[Token]]:
    parts: list[list[Token]] = [[]]
    for token in tokens:
        if token.text in separators:
            parts.append([])
        else:
            parts[-1].append(token)
    return parts


def is_block(token: Token) -> bool:
    return token.text == "{" and any(each.text == ";" or is_block(each) for each in token.inside)


def draws(tokens: list[Token], drawing: set[str], in_blocks: bool = False) -> bool:
    """Whether these tokens draw. The body of a lambda does not draw where it is made."""
    for at, token in enumerate(tokens):
        before = tokens[at - 1].text if at > 0 else ""
        if token.text == "(":
            is_member = at > 1 and tokens[at - 2].text in (".", "->")
            arguments = split(token.inside, {","})
            is_on_generator = is_member and any(each.text == "random" for each in tokens[max(at - 4, 0):at])
            if (before in DRAWS and is_on_generator
                    or before in drawing and not is_member or before in DRAWING_MEMBERS
                    or before == "random" and not is_member and not token.inside
                    or any(len(each) == 1 and each[0].text == "random" for each in arguments)):
                return True
        if token.inside and (in_blocks or not is_block(token)) and draws(token.inside, drawing, in_blocks):
            return True
    return False


def functions(tokens: list[Token]) -> Iterator[tuple[str, list[Token]]]:
    """The name and the body of each function and named lambda that has no generator of its own."""
    name = ""
    for at, token in enumerate(tokens):
        if not name and at > 1 and token.text == "[" and tokens[at - 1].text == "=":
            name = tokens[at - 2].text
        elif not name and at > 0 and token.text == "(":
            name = tokens[at - 1].text
        elif token.text in (";", "{"):
            has_own = any(first.text.startswith(("Random", "mt19937")) and second.text == "random"
                          for first, second in zip(token.inside, token.inside[1:]))
            if name.isidentifier() and name not in KEYWORDS and is_block(token) and not has_own:
                yield name, token.inside
            name = ""
            yield from functions(token.inside)


def drawing_functions(tokens: list[Token]) -> set[str]:
    bodies = list(functions(tokens))
    drawing: set[str] = set()
    while more := {name for name, body in bodies if name not in drawing and draws(body, drawing, True)}:
        drawing |= more
    return drawing


def unordered_draws(tokens: list[Token], drawing: set[str], is_call: bool = False) -> Iterator[int]:
    """The line of each expression with two unordered draws."""
    statements = [Token(";", token.line) if is_block(token) else token for token in tokens]
    groups = [split(part, UNORDERED) for part in split(statements, ORDERED | {";", ",", "else"})]
    if is_call:
        groups += [split(part, {","}) for part in split(tokens, {";"})]
    for operands in groups:
        found = [operand for operand in operands if len(operands) > 1 and draws(after_condition(operand), drawing)]
        if len(found) > 1:
            yield found[0][-1].line
    for at, token in enumerate(tokens):
        if token.inside:
            compares_runs = tokens[at - 1].text in ("EXPECT_EQ", "ASSERT_EQ")
            yield from unordered_draws(token.inside, drawing, token.text == "(" and not compares_runs)


def after_condition(tokens: list[Token]) -> list[Token]:
    """Leaves out the `if (...)` or `for (...)` that comes before a statement."""
    for at in range(len(tokens) - 1, -1, -1):
        if tokens[at].text in KEYWORDS:
            return tokens[at + 2:]
    return tokens


def search(text: str, headers: str = "") -> list[int]:
    generators = {"random_", *DECLARATION.findall(headers + text)}
    tokens = parse(text, generators)
    return sorted(set(unordered_draws(tokens, drawing_functions(parse(headers, generators) + tokens))))


def check_search() -> None:
    helper = "void f() { const auto key = [&] { return random.below(3); };\n"
    for wrong in ("g(random.below(2), crew.random().next())", "x = key() + key()", "g(h(random), 1 + key())"):
        assert search(helper + wrong + "; }") == [2], wrong
    for right in ("g({key(), key()})", "x = key() ? key() : key()", "if (key()) x = 1 + key()", "random.below(key())",
                  "g(key(), [&] { key(); })", "g(random.fork(1), random.fork(2))"):
        assert search(helper + right + "; }") == [], right


def main() -> int:
    check_search()
    root = Path(sys.argv[1])
    found = 0
    for path in sorted(path for folder in FOLDERS for path in (root / folder).rglob("*.[ch]pp")):
        text = path.read_text()
        if "releases" in path.relative_to(root).parts or not re.search(r"[Rr]andom|mt19937", text):
            continue
        beside = [path.parent / Path(name).name for name in re.findall(r'#include "(.+)"', text)]
        for line in search(text, "".join(header.read_text() for header in beside if header.exists())):
            print(f"{path.relative_to(root)}:{line}: two draws in an unspecified order; give one its own statement")
            found += 1
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
