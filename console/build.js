// Formats `src`, checks its types, and builds `dist`. `cargo xtask console` runs this in a copy under `target/`.

import { execFileSync } from "node:child_process";
import { copyFileSync, readFileSync } from "node:fs";
import { buildSync } from "esbuild";

const run = (tool, ...args) => execFileSync(`node_modules/.bin/${tool}`, args, { stdio: "inherit" });
const notice = (library) => `/*! ${library}\n\n${readFileSync(`node_modules/${library}/LICENSE`, "utf8").trim()}\n*/`;

run("prettier", "--write", "--log-level=warn", "src");
run("tsc");
buildSync({
  entryPoints: ["src/console.tsx", "src/console.css"],
  outdir: "dist",
  bundle: true,
  minify: true,
  lineLimit: 200,
  target: ["chrome123", "firefox124", "safari17.5"],
  banner: { js: `${notice("preact")}\n${notice("uplot")}`, css: notice("uplot") },
});
for (const file of ["index.html", "icon.svg"]) copyFileSync(`src/${file}`, `dist/${file}`);
