// Bundles the console and writes its files, plain and compressed, as a C source file.
//
// usage: node embed.js FILE.c

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";

const target = process.argv[2];
if (target === undefined) throw new Error("usage: node embed.js FILE.c");

// The licences of the bundled libraries ask that their notices go with every copy.
const notices = ["preact", "uplot"]
  .map((name) => `${name}\n${readFileSync(`node_modules/${name}/LICENSE`, "utf8")}`)
  .join("\n");

const { outputFiles } = await build({
  entryPoints: { app: "src/main.tsx" },
  outdir: "/console",
  bundle: true,
  minify: true,
  format: "esm",
  target: "es2022",
  banner: { js: `/*\n${notices}*/` },
  write: false,
});

const files = [
  { path: "/", type: "text/html; charset=utf-8", data: readFileSync("src/index.html") },
  { path: "/console/icon.svg", type: "image/svg+xml", data: readFileSync("src/icon.svg") },
  ...outputFiles.map(({ path, contents }) => ({
    path,
    type: `text/${path.endsWith(".css") ? "css" : "javascript"}; charset=utf-8`,
    data: contents,
  })),
];

/** @param {string} name @param {Uint8Array} bytes */
function array(name, bytes) {
  const numbers = bytes.join(",").replace(/(\d+,){24}/g, "$&\n");
  return `static const uint8_t ${name}[] = {\n${numbers}};`;
}

const arrays = files.flatMap(({ data }, i) => [
  array(`data_${i}`, data),
  array(`gzip_${i}`, gzipSync(data, { level: 9 })),
]);
const rows = files.map(
  ({ path, type }, i) =>
    `{"${path}", "${type}", data_${i}, sizeof data_${i}, gzip_${i}, sizeof gzip_${i}},`,
);
mkdirSync(dirname(target), { recursive: true });
writeFileSync(
  target,
  `/* Made by console/embed.js. */
#include "server/console_files.h"
${arrays.join("\n")}
const struct console_file console_files[] = {
${rows.join("\n")}
{0}};
`,
);
