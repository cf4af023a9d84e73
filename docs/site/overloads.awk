# A filter for Doxygen. In the headers, the comment above a function also covers the overloads that follow it. This gives
# each of them that comment's first sentence, without moving any line.

# The name of the function that this line declares, if there is one.
function name_in(line) {
  sub(/\/\/.*/, "", line)
  if (!match(line, /[A-Za-z_0-9]+\(/)) return ""
  return substr(line, RSTART, RLENGTH - 1)
}

function flush(prefix) {
  if (held != "") printf "%s%s", prefix, held
  held = ""
}

{ match($0, /^ */); indent = RLENGTH }

# A body, or the rest of a declaration.
name != "" && held == "" && comment == "" && (indent > depth || (indent == depth && /^ *}/)) { print; next }

/^ *\/\/\// {
  flush("")
  text = $0
  sub(/^ *\/\/\/ */, "", text)
  comment = comment (comment == "" ? "" : " ") text
  print
  next
}

/^ *(template <.*>|requires .*)$/ {
  if (held == "") depth_of_held = indent
  held = held $0 "\n"
  next
}

{
  declared = name_in($0)
  is_overload = declared != "" && declared == name && comment == "" && sentence != "" && !/\/\/\/</
  if (!is_overload) {
    sentence = match(comment, /\. [A-Z`]/) ? substr(comment, 1, RSTART) : comment
    if (sentence ~ /\*\/|\/\*/) sentence = ""
  }
  if (NF > 0 || comment != "") {
    name = declared
    depth = held == "" ? indent : depth_of_held
  }
  comment = ""
  held = held $0 "\n"
  flush(is_overload ? "/** " sentence " The overload above has the details. */ " : "")
}
