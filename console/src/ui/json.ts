// Indents JSON without parsing its values, so that long numbers and repeated names stay as stored.

const TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;

/** Undefined unless the text is a JSON object or array. */
export function indentJson(text: string): string | undefined {
  try {
    if (typeof JSON.parse(text) !== "object" || !/^\s*[{[]/.test(text)) return undefined;
  } catch {
    return undefined;
  }
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, 20))}`;
  const print = (token: string) => {
    if (token === "{" || token === "[") {
      depth++;
      return token + newLine();
    }
    if (token === "}" || token === "]") {
      depth--;
      return newLine() + token;
    }
    if (token === ",") return token + newLine();
    return token === ":" ? ": " : token;
  };
  return (text.match(TOKEN) ?? []).map(print).join("");
}
