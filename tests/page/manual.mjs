// Tests the installed manual in a browser, which opens it from the disk.
// Usage: node manual.mjs <chromedriver> <chromium> <the folder of manual_links.py>
import assert from 'node:assert/strict';
import {writeFileSync} from 'node:fs';
import {pathToFileURL} from 'node:url';

import {Browser, key} from './browser.mjs';

const [driverPath, browserPath, folder] = process.argv.slice(2);
const enter = '\uE007';
const browser = await Browser.start(driverPath, browserPath, ['--host-resolver-rules=MAP * ~NOTFOUND']);

const open = (page) => browser.open(`${pathToFileURL(folder)}/site/${page}`);
const texts = (selector) => browser.value('[...document.querySelectorAll(arguments[0])].map((e) => e.textContent)', selector);
const save = async (name) => writeFileSync(`${folder}/${name}.png`, await browser.screenshot());

async function search(words) {
  await browser.press('/');
  for (const letter of words) await browser.press(letter);
  return texts('#results a');
}

const tests = {
  async 'has a sidebar with all parts, which marks the page and lists its sections'() {
    await open('guide/typed-commands.html');
    assert.deepEqual((await texts('nav summary')).slice(0, 6), ['Start', 'Build', 'Operate', 'Many groups', 'keelkv', 'Reference']);
    assert.deepEqual(await texts('nav [aria-current]'), ['Typed commands in C++']);
    assert.ok((await texts('nav details[open] .section')).includes('Large states'));
    assert.ok((await texts('.highlight .k')).includes('struct'));
    await save('page');
  },

  async 'shows its pictures'() {
    await open('guide/concepts.html');
    const widths = await browser.value('[...document.images].map((image) => image.naturalWidth)');
    assert.ok(widths.length > 0 && widths.every((width) => width > 0), `${widths}`);
  },

  async 'draws the diagrams of the scenarios'() {
    await open('scenarios/partition.html');
    assert.ok((await texts('.diagram text')).includes('node 1'));
    assert.ok(!(await texts('article'))[0].includes('sequenceDiagram'));
  },

  async 'finds an option, and explains it with the comment from its header'() {
    await open('index.html');
    assert.ok((await search('max_log_bytes')).includes('Options and limits › WriteAheadLogOptions'));
    await save('search');
    await open('reference/options-and-limits.html');
    assert.ok((await texts('tr')).some((row) => /heartbeat_interval\s+100 ms\s+How often/.test(row)));
    assert.deepEqual(await texts('tr:has(td:first-child code):has(td:empty)'), [], 'options without a meaning');
  },

  async 'finds a class of the API reference'() {
    await open('guide/timers.html');
    assert.ok((await search('TypedCaller')).includes('API reference › keel::TypedCaller'));
  },

  async 'goes to a section of the same page'() {
    await open('guide/troubleshooting.html');
    assert.equal((await search('log time is far ahead'))[0], 'Troubleshooting › The log time is far ahead');
    await browser.press(enter);
    await browser.until('location.hash === "#the-log-time-is-far-ahead" && scrollY > 0');
    assert.equal(await browser.value('document.querySelector("#results").hidden'), true);
  },

  async 'says that nothing was found, and returns to the page'() {
    await open('index.html');
    assert.deepEqual(await search('<b>(x'), []);
    assert.match((await texts('#results h1'))[0], /^No section/);
    await browser.press(key.escape);
    assert.equal(await browser.value('document.querySelector("article").hidden'), false);
  },

  async 'leads to the API reference'() {
    await open('guide/timers.html');
    await browser.open(await browser.value('document.querySelector("#api").href'));
    assert.ok((await texts('a')).includes('keel::TypedMachine'));
  },
};

try {
  for (const [name, test] of Object.entries(tests)) {
    await test();
    assert.deepEqual(await browser.complaints(), []);  // also about anything that it tried to get from the network
    console.log(`ok: ${name}`);
  }
} finally {
  await browser.stop();
}
