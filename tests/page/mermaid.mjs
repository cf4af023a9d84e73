// Checks that Mermaid can render the sequence diagrams, in a browser.
// Usage: node mermaid.mjs <keel-sim> <chromedriver> <chromium> <mermaid.js> <output folder> [<scenario test program>]
import assert from 'node:assert/strict';
import {execFileSync} from 'node:child_process';
import {mkdirSync, readdirSync, readFileSync, writeFileSync} from 'node:fs';
import {fileURLToPath, pathToFileURL} from 'node:url';

import {Browser} from './browser.mjs';

const [simulator, driverPath, browserPath, mermaid, folder, scenarios] = process.argv.slice(2);
mkdirSync(folder, {recursive: true});

// All diagrams to check: traces of a few runs, and those of the scenarios.
function diagrams() {
  const found = {};
  for (const [profile, seed] of [['five', 7], ['storm', 11]]) {
    const file = `${folder}/${profile}.mmd`;
    execFileSync(simulator, ['--seed', `${seed}`, '--profile', profile, '--trace', file]);
    found[`${profile}, seed ${seed}`] = readFileSync(file, 'utf8');
  }
  if (scenarios === undefined) return found;
  const [sources, pages] = [fileURLToPath(new URL('../scenario', import.meta.url)), `${folder}/scenarios`];
  execFileSync(process.execPath, [`${sources}/pages.mjs`, scenarios, sources, pages], {stdio: 'inherit'});
  for (const name of readdirSync(pages)) {
    const blocks = readFileSync(`${pages}/${name}`, 'utf8').matchAll(/```mermaid\n(.*?)```/gs);
    let n = 0;
    for (const [, text] of blocks) found[`${name}, diagram ${++n}`] = text;
  }
  return found;
}

writeFileSync(`${folder}/mermaid.html`, `<!doctype html><meta charset="utf-8"><body>
<script src="${pathToFileURL(mermaid).href}"></script>
<script>mermaid.initialize({startOnLoad: false, maxTextSize: 200000});</script>`);
const browser = await Browser.start(driverPath, browserPath);
let failed = 0;
try {
  await browser.open(pathToFileURL(`${folder}/mermaid.html`).href);
  assert.match((await browser.drawMermaid('sequenceDiagram\nnonsense')).error, /Parse error/);
  await assert.rejects(browser.parseMermaid('sequenceDiagram\nnonsense'), /Parse error/);
  // Replies may contain any character. Escaped as in tests/unit/sim/trace_test.cpp, they must be shown as text.
  const {text: said} = await browser.drawMermaid(
    'sequenceDiagram\nparticipant n1 as node 1\nNote over n1: rain#59; wind #35;2 #37;#37; end: "x" {y} #lt;b>--x');
  assert.ok(said.includes('rain; wind #2 %% end: "x" {y} <b>--x'), said);
  for (const [name, text] of Object.entries(diagrams())) {
    try {
      if (!name.match(/(seed \d+|diagram 1)$/)) {  // drawing is slow: of each page only the first one
        await browser.parseMermaid(text);
        continue;
      }
      const drawn = await browser.drawMermaid(text);
      assert.equal(drawn.error, undefined, drawn.error);
      const lines = text.split('\n').map((line) => line.trim());
      // Every line must be drawn as a separate element, not mistaken for a comment or for a part of another line.
      assert.equal(drawn.actors, lines.filter((line) => line.startsWith('participant ')).length, 'participants');
      assert.equal(drawn.notes, lines.filter((line) => line.startsWith('Note ')).length, 'notes');
      assert.equal(drawn.messages, lines.filter((line) => /^n\d+(->>|--x|--\))n\d+: /.test(line)).length, 'messages');
      console.log(`ok: ${name}: ${drawn.messages} messages, ${drawn.notes} notes`);
    } catch (error) {
      ++failed;
      console.log(`FAILED: ${name}\n${error.stack}`);
    }
  }
} finally {
  await browser.stop();
}
process.exitCode = failed === 0 ? 0 : 1;
