"""Scripts for beside_redis.py: fixed ones, and random input for the libraries that keelkv implements itself."""
import hashlib
import json

# One script per line. Each is called with one key and two arguments.
SCRIPTS = r"""
return {KEYS, ARGV, 1.9, -1.9, 2^53, 1e30, 'a', true, false, {1, {2}}, function() end, nil, 3}
return {{ok = 'a\nb'}, {err = 'E b'}, {double = 1.5}, {big_number = '12'}, {map = {a = 1}}, {set = {a = 1}}, {ok = 1, 5}}
return {verbatim_string = {format = 'md', string = 'text'}}
redis.setresp(3) return {true, false, redis.call('get', 'none') == nil, redis.call('hgetall', 'h'), redis.call('smembers', 's')}
redis.setresp(3) redis.call('zadd', 'z', 1.5, 'm') return {redis.call('zscore', 'z', 'm'), redis.call('zpopmin', 'z', 1)}
redis.call('hset', 'h', 'f', 1) return {redis.call('hgetall', 'h'), redis.call('get', 'none'), redis.call('ping')}
redis.call('set', KEYS[1], 1700000000000123) return {redis.call('get', KEYS[1]), redis.call('incrby', 'n', 5)}
redis.call('set', KEYS[1], ARGV[1]) return redis.call('lpush', KEYS[1], 1)
return {redis.pcall('incr'), redis.pcall('nosuch'), redis.pcall(), redis.pcall('get', {}), redis.pcall('multi')}
return {pcall(redis.call, 'incrby', 'n', 'x')}
return {redis.call('publish', 'c', 'm'), #redis.call('time'), redis.call('select', 0)}
return {redis.error_reply('word'), redis.error_reply('-MY own\r\n'), redis.error_reply(1), redis.status_reply('fine')}
return {redis.sha1hex(''), redis.sha1hex(ARGV[1]:rep(50)), redis.replicate_commands(), redis.set_repl(redis.REPL_ALL)}
return {redis.acl_check_cmd('get', 'k'), pcall(redis.acl_check_cmd, 'nosuch')}
return {select(2, pcall(redis.setresp, 4)), select(2, pcall(redis.log, 9, 'x')), select(2, pcall(redis.sha1hex))}
error('plain')
error({err = 'MY own'})
error()
error(12, 0)
return undefined
global = 1
return 1 +
local t = nil return t.field
return ('x'):rep()
return {xpcall(function() error({1}) end, function(e) return e[1] + 1 end)}
math.randomseed(ARGV[2]) return {math.random(1000), math.random(-5, 5), tostring(math.random())}
return {tostring(2^0.5), 10^15 .. '', 2^-2 .. '', '2'^'10', math.pow(3, 4), tostring(math.log10(1000)), -7 % 3, math.huge .. ''}
return ('%.12g %.12g %.12g %.12g'):format(math.exp(1), math.log(10), math.sin(1), math.atan2(1, 2))
return {bit.tohex(-1, -4), bit.band(255, '15'), bit.lshift(1, 31), bit.bswap(1), bit.tohex(255)}
return {('%5s|%q|%x'):format('a', 'b\n', 255), ('abc'):sub(-2), ('Ab'):upper(), ('ab'):rep(3), ('a'):byte(), ('ab'):reverse()}
local t = {3, 1, 2} table.sort(t) table.insert(t, 1, 9) table.remove(t, 2) return {table.concat(t, ','), table.getn(t), unpack(t)}
return table.concat({1, {}})
return {('a b'):gsub('%w', {a = 1, b = false}), ('ab'):gsub('', '-'), ('ab'):gsub('.', function(c) return c:gsub('a', 'xy') end)}
return {('ab'):gsub('.', function(c) pcall(cjson.encode, {1, next}) return c end, 1)}
return {cjson.encode({}), cjson.encode({[1] = 1, [3] = cjson.null}), cjson.encode({[0.5] = 'a/\127'}), cjson.encode(2^60)}
return {select(2, pcall(cjson.encode, {[99] = 1})), select(2, pcall(cjson.encode, 1/0)), select(2, pcall(cjson.encode, {[{}] = 1}))}
local t = {} t[1] = t return {cmsgpack.pack(t), pcall(cjson.encode, t)}
return cmsgpack.pack(0, 127, 128, 256, 2^16, 2^32, -32, -33, -129, -2^15 - 1, -2^31 - 1, 0.5, 0.1, 1/0, ('x'):rep(32), {a = {}})
local packed = cmsgpack.pack(1, 'a', {2}) return {{cmsgpack.unpack_one(packed, 1)}, {cmsgpack.unpack_limit(packed, 5)}}
return {struct.unpack('Bc0s', struct.pack('Bc0s', 3, 'abc', 'de') .. 'f')}
""".strip().split("\n")  # noqa: E501

SHEBANGS = ["#!lua", "#!lua flags=no-writes", "#!lua flags=allow-oom,allow-stale flags=", "#!lua flags=x", "#!lua x",
            "#!x"]

MATCH = """local s, p, all = ARGV[1], ARGV[2], {}
for a, b in s:gmatch(p) do all[#all + 1] = {a, b} end
return {all, {s:find(p)}, {s:match(p, ARGV[3])}, {s:gsub(p, '<%0%1%%>')}, {s:find(p, ARGV[3], true)}}"""
PATTERN_PARTS = """a b . %a %d %S %. [ab] [^a] [a-c%d] []] [a-] * + - ? * + - ( ) (a) (.-) () ^ $ %1 %b() %f[%a] % [
%z""".split()

# An object has one member, because the order of a table differs between releases of Redis.
JSON = """local v = cjson.decode(ARGV[1])
return {cjson.encode(v), cmsgpack.pack(v), cjson.encode(cmsgpack.unpack(cmsgpack.pack(v)))}"""
UNPACK = "return cmsgpack.pack(1, cmsgpack.unpack(ARGV[1]))"
STRUCT = """local packed = struct.pack(ARGV[1], 3, -2, 70000, 4.5, 5, 6)
return {packed, cmsgpack.pack(struct.unpack(ARGV[1], packed .. 'rest')), pcall(struct.size, ARGV[1])}"""
STRUCT_PARTS = "< > ! !2 !3 b B h H i I i3 I8 l L T f d x c c2 s y".split() + [" "]


def some_json(rng, depth=0):
    kind = rng.randrange(5 if depth < 3 else 3)
    if kind == 0:
        return rng.choice([0, -1, 1.5, 1e100, 123456789012345678, -300, 70000, True, False, None])
    if kind < 3:
        return "".join(rng.choices('a"\\/\n\x01\u00fc\u20ac\U0001f600', k=rng.randrange(5)))
    if kind == 3:
        return [some_json(rng, depth + 1) for _ in range(rng.randrange(4))]
    return {"k": some_json(rng, depth + 1)}


def some_input(rng):
    """A script and its arguments."""
    kind = rng.randrange(6)
    if kind < 3:
        text = "".join(rng.choices("aab1 .()]-\0", k=rng.randrange(9)))
        return [MATCH, text, "".join(rng.choices(PATTERN_PARTS, k=rng.randint(1, 5))), str(rng.randint(-4, 10))]
    if kind == 3:
        text = json.dumps(some_json(rng))
        at = rng.randrange(len(text))
        damaged = text[:at] + rng.choice(["", ",", "]", "x", "\\", "0", "+"]) + text[at + 1:]
        return [JSON, rng.choice([text, damaged])]
    if kind == 4:
        some_bytes = "\x00\x01\x02\x91\x92\xa1\xc0\xc1\xc3\xcc\xcd\xd0\xd1\xd9\xdc\xff"
        return [UNPACK, "".join(rng.choices(some_bytes, k=rng.randrange(7)))]
    return [STRUCT, "".join(rng.choices(STRUCT_PARTS, k=rng.randint(1, 5)))]


class Scripts:
    """Has the interface of beside_redis.Grammar."""

    is_in_transaction = False

    def draw(self, rng):
        words = self.words(rng)
        if words[0] in ("MULTI", "EXEC"):
            self.is_in_transaction = words[0] == "MULTI"
        if self.is_in_transaction and words[0].startswith("EVALSHA"):  # a missing script is a listed difference there
            return self.draw(rng)
        return [word.encode("latin-1") for word in words]

    def words(self, rng):
        if rng.random() < 0.5:
            script, *arguments = some_input(rng)
            return ["EVAL", script, "0"] + arguments
        script = rng.choice(SCRIPTS)
        if rng.random() < 0.15:
            script = rng.choice(SHEBANGS) + "\n" + script
        name = hashlib.sha1(script.encode()).hexdigest()
        rest = [rng.choice(["1"] * 30 + ["4", "-1", "x"]), "k", "text", "7"]
        return rng.choice([["EVAL", script] + rest] * 8 + [
            ["EVAL_RO", script] + rest, ["EVALSHA", name.upper()] + rest, ["EVALSHA_RO", name] + rest,
            ["SCRIPT", "LOAD", script], ["SCRIPT", "EXISTS", name, "x"],
            rng.choice([["SCRIPT", "FLUSH"], ["SCRIPT", "FLUSH", "x"], ["SCRIPT", "KILL"], ["EVALSHA", "x", "0"]]),
            rng.choice([["MULTI"], ["EXEC"], ["EXEC"], ["EXEC"]])])
