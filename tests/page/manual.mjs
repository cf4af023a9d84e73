// Tests the installed manual in a browser, which opens it from the disk.
// Usage: node manual.mjs <chromedriver> <chromium> <the folder of manual_links.py>
import assert from 'node:assert/strict';
import {writeFileSync} from 'node:fs';
import {pathToFileURL} from 'node:url';

import {Browser} from './browser.mjs';

const [driverPath, browserPath, folder] = process.argv.slice(2);
const enter = '\uE007';
const browser = await Browser.start(driverPath, browserPath, ['--host-resolver-rules=MAP * ~NOTFOUND']);

const open = (page) => browser.open(`${pathToFileURL(folder)}/site/${page}`);
const texts = (selector) => browser.value('[...document.querySelectorAll(arguments[0])].map((e) => e.textContent)', selector);
const save = async (name) => writeFileSync(`${folder}/${name}.png`, await browser.screenshot());

const links = async () => {
  await browser.until('document.querySelector("#results")?.ariaBusy === "false"');
  return texts('#results a');
};
// Uses the search box of the open page, which leads to the page of results.
async function searchFromHere(words) {
  await browser.value('(document.querySelector("#search").focus(), document.querySelector("#search").value = arguments[0])', words);
  await browser.press(enter);
  await eventually('location.pathname.endsWith("/search.html")');
  return links();
}
// On the page of results.
async function search(words) {
  await browser.value(`(document.querySelector('#search').value = arguments[0],
    document.querySelector('#search').dispatchEvent(new Event('input')))`, words);
  return links();
}
// Unlike `until`, this outlasts the loading of another page.
async function eventually(expression) {
  for (const deadline = Date.now() + 60_000; !await browser.value(expression).catch(() => false);) {
    assert.ok(Date.now() < deadline, expression);
  }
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

  async 'explains each option with the comment from its header'() {
    await open('reference/options-and-limits.html');
    assert.ok((await texts('tr')).some((row) => /heartbeat_interval\s+100 ms\s+How often/.test(row)));
    assert.deepEqual(await texts('tr:has(td:first-child code):has(td:empty)'), [], 'options without a meaning');
  },

  async 'shows whole tables at any width of a window, and always has a menu'() {
    for (const page of ['errors', 'options-and-limits']) {
      await open(`reference/${page}.html`);
      for (const width of [1100, 960, 760]) {
        await browser.withWidth(width, async () => assert.deepEqual(await browser.value(`[...document.querySelectorAll('table')]
          .filter((table) => table.scrollWidth > table.clientWidth + 1).map((table) => table.rows[1].textContent)`), [], `${page} at ${width}`));
      }
    }
    await browser.withWidth(400, async () => {
      const isOpen = () => browser.value('document.querySelector("nav").checkVisibility()');
      assert.equal(await isOpen(), false);
      await browser.click(await browser.value('(({x, y}) => ({x: x + 25, y: y + 10}))(document.querySelector("header button").getBoundingClientRect())'));
      await browser.until('document.querySelector("nav").checkVisibility()');
      await save('menu');
      await browser.value('document.querySelector("nav .section").click()');
      assert.equal(await isOpen(), false);
    });
  },

  async 'finds names of the API with their class, also from the API reference'() {
    await open('api/index.html');
    assert.equal((await searchFromHere('Replica::submit'))[0], 'API reference › keel::Replica::submit');
    await save('search');
    assert.ok((await search('TypedCaller')).slice(0, 3).includes('API reference › keel::TypedCaller'));
    assert.ok((await search('ErrorCode::timed_out')).includes('API reference › keel::ErrorCode::timed_out'));
  },

  async 'puts the guide to a subject first, and finds a name by its parts'() {
    assert.match((await search('backup'))[0], /^Back[^›]*$/);
    assert.ok((await search('exactly-once')).includes('API reference › keel::ReplicaOptions::exactly_once'));
    assert.ok((await search('max_log_by')).includes('API reference › keel::WriteAheadLogOptions::max_log_bytes'));
  },

  async 'says that nothing was found'() {
    assert.deepEqual(await search('<b>(xyzzy* +:^'), []);
    assert.match((await texts('#results'))[0], /^No section/);
  },

  async 'goes to a section, and back to the results'() {
    const found = await search('log time is far ahead');
    assert.equal(found[0], 'Troubleshooting › The log time is far ahead');
    await browser.open(await browser.value('document.querySelector("#results a").href'));
    await browser.until('location.hash === "#the-log-time-is-far-ahead" && scrollY > 0');
    await browser.press('/');
    assert.equal(await browser.value('document.activeElement.id'), 'search');
    assert.equal(await browser.value('document.querySelector("#search").form.action'), `${pathToFileURL(folder)}/site/search.html`);
    await browser.back();
    assert.deepEqual(await links(), found);
  },

  async 'describes every call of the main classes, overloads included'() {
    for (const name of ['Replica', 'Replica_1_1Session', 'Client', 'Host', 'Group']) {
      await open(`api/classkeel_1_1${name}.html`);
      const bare = await texts('table:has([name="pub-methods"]) tr[class^="memitem"]:not(:has(+ tr[class^="memdesc"], + tr[class^="memitem"]))');
      assert.deepEqual(bare.filter((call) => !/operator|~|&&\) noexcept|=delete/.test(call)), [], name);
    }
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
