// Tests the page of the admin port in a browser, with three nodes that need a token, and one with TLS and users.
// Usage: node admin_page.mjs <keelkv> <chromedriver> <chromium> <output folder>
import assert from 'node:assert/strict';
import {execFileSync, spawn} from 'node:child_process';
import {X509Certificate, createHash} from 'node:crypto';
import {mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync} from 'node:fs';
import {connect, createServer} from 'node:net';
import {dirname} from 'node:path';
import {createInterface} from 'node:readline';

import {Browser} from './browser.mjs';

const [program, driverPath, browserPath, folder] = process.argv.slice(2);
const token = 'a-token-of-24-characters';

// Ports that were free a moment ago.
async function freePorts(count) {
  const servers = await Promise.all(Array.from({length: count}, () => new Promise((resolve, reject) => {
    const server = createServer().once('error', reject).listen(0, '127.0.0.1', () => resolve(server));
  })));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}

// Starts a node, and returns its process and its addresses.
async function start(id, cluster, data, flags = []) {
  const node = spawn(program, ['--id', id, '--cluster', cluster, '--listen', '127.0.0.1:0', '--data', `${data}/${id}`,
    '--admin', '127.0.0.1:0', '--admin-token-file', `${data}/token`, ...flags], {stdio: ['ignore', 'pipe', 'inherit']});
  for await (const line of createInterface({input: node.stdout})) {
    return {node, admin: line.match(/admin (?:https:\/\/)?([^, ]+)/)[1], clients: Number(line.match(/clients [^,]+:(\d+)/)[1])};
  }
  throw new Error(`node ${id} ended before it was ready`);
}

mkdirSync(folder, {recursive: true});
const data = mkdtempSync(`${folder}/data-`);
writeFileSync(`${data}/token`, token);
const [lonePort, ...ports] = await freePorts(4);
const cluster = ports.map((port, i) => `${i + 1}=127.0.0.1:${port}`).join(',');
const nodes = [];
let browser;

const text = (selector) => browser.value('document.querySelector(arguments[0]).textContent', selector);
const untilText = (selector, pattern) =>
  browser.until(`${pattern}.test(document.querySelector(${JSON.stringify(selector)}).textContent)`);

const signIn = (user, secret) => browser.value(`(document.querySelector('#user').value = arguments[0],
  document.querySelector('#token').value = arguments[1], document.querySelector('#sign-in button').click())`, user, secret);

const stateStyle = () => browser.value('document.querySelector("#state").className');
const labels = (selector) => browser.value('[...document.querySelectorAll(arguments[0])].map((each) => each.textContent)', `${selector} text`);

async function watch(node) {
  await browser.open(`http://${node.admin}/`);
  if (await browser.value('sessionStorage.getItem("authorization") === null')) await signIn('', token);
}

const certs = `${data}/certs`;
const keelctl = (words, input = '') => execFileSync(`${dirname(program)}/keelctl`, words, {input});

// Repeats what an election may get in the way of.
function administer(words, input) {
  for (const deadline = Date.now() + 60_000; ;) {
    try {
      return keelctl([...words, '--admin', nodes[3].admin, '--tls-dir', certs], input);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

// Returns the flag with which the browser trusts that node's key, and no other.
function makeCertificates() {
  keelctl(['cert', 'init', certs]);
  keelctl(['cert', 'node', certs, '--id', '4']);
  keelctl(['cert', 'user', certs, 'root', '--role', 'admin']);
  const key = new X509Certificate(readFileSync(`${certs}/node-4.crt`)).publicKey.export({type: 'spki', format: 'der'});
  return `--ignore-certificate-errors-spki-list=${createHash('sha256').update(key).digest('base64')}`;
}

const tests = {
  async 'asks for the token, and shows nothing before'() {
    await browser.open(`http://${nodes[0].admin}/`);
    await browser.until('!document.querySelector("#sign-in").hidden');
    assert.equal(await browser.value('document.querySelector("main").hidden'), true);
    await signIn('', token);
    await browser.until('!document.querySelector("main").hidden');
  },

  async 'shows all members, the leader, and that a failure is tolerated'() {
    await browser.until('document.querySelector("#state.good")?.textContent === "ready"');
    await untilText('#redundancy', /^1 failure is tolerated\./);
    assert.equal(await text('#cluster'), 'keelkv');
    await untilText('#members', /leader/);
    assert.equal(await browser.value('document.querySelectorAll("#members tr").length'), 3);
    await untilText('#members', /this node.*connected|connected.*this node/);
  },

  async 'writes events as sentences'() {
    await untilText('#events', /Node \d leads in term \d+\./);
    const lines = await browser.value('[...document.querySelectorAll("#events li")].map((line) => line.lastChild.textContent)');
    for (const line of lines) assert.match(line, /^[A-Z][a-z]* .*\.$/);
    assert.match(await browser.value('document.querySelector("#events li:last-child").title'), /^[A-Z][a-z]+[A-Z]/);
  },

  async 'draws throughput and latency while clients write'() {
    const client = connect(nodes[0].clients, '127.0.0.1');
    client.on('data', () => client.write('INCR n\r\n'));
    client.write('INCR n\r\n');
    for (const chart of ['#throughput', '#sync'])
      await browser.until(`(document.querySelector("${chart} path").getAttribute("d") ?? "").split("L").length > 3`);
    await untilText('#throughput output', /^[\d,]*[1-9][\d,]*$/);
    await untilText('#sync output', /^[\d.]+ (µs|ms|s)$/);
    client.destroy();
    writeFileSync(`${folder}/admin.png`, await browser.screenshot());
  },

  async 'gives each chart two axes with units'() {
    for (const [chart, unit] of [['#throughput', /^[\d.]+k?\/s$/], ['#commit', /^[\d.]+ [µm]?s$/], ['#sync', /^[\d.]+ [µm]?s$/]]) {
      assert.deepEqual(await labels(`${chart} .x`), ['−120 s', '−90 s', '−60 s', '−30 s', 'now']);
      const ticks = await labels(`${chart} .y`);
      assert.ok(ticks.length >= 2, `${chart} has the ticks ${ticks}`);
      for (const tick of ticks) assert.match(tick, unit);
    }
  },

  async 'draws a sample where the axes say, and no line across a gap'() {
    const draw = (name, samples) => browser.value(`(() => {
      const chart = charts[arguments[0]];
      chart.samples = [];
      for (const [value, at] of arguments[1]) chart.add(value, at);
      const shown = [[...chart.figure.querySelectorAll('.y text')].map((tick) => tick.textContent).join(), chart.figure.querySelector('path').getAttribute('d')];
      chart.samples = [];
      return shown;
    })()`, name, samples);
    assert.deepEqual(await draw('throughput', [[9e9, 0], [5000, 64_000], [20_000, 70_000], [10_000, 130_000]]),
      ['0k/s,5k/s,10k/s,15k/s,20k/s', 'M45 75h0L50 0M100 50h0']);
    assert.deepEqual(await draw('throughput', [[0, 0]]), ['0/s,1/s,2/s,3/s,4/s', 'M100 100h0']);
    assert.equal((await draw('sync', [[0.08, 0]]))[0], '0 µs,20 µs,40 µs,60 µs,80 µs');
    assert.equal((await draw('sync', [[1310.72, 0]]))[0], '0 s,0.5 s,1 s,1.5 s');
  },

  async 'shows no groups for a replica, and those of a host as text'() {
    assert.equal(await browser.value('document.querySelector("#groups").hidden'), true);
    const totals = {in_cluster: 12000, changing: 0, here: 9, led_here: 3, awake: 1, unavailable: 1, degraded: 0, log_bytes: 5, log_free_bytes: 9};
    await browser.value('showGroups(arguments[0])', {...totals, groups: [{id: '9007199254740993', voters: [1, 2], leader: 0, problem: '<b>no</b>'}]});
    assert.match(await text('#totals'), /In the cluster12,000/);
    assert.equal(await text('#worst tbody'), '90071992547409931, 2–<b>no</b>');
  },

  async 'shows a difference of the release as text, and nothing without one'() {
    const shown = (difference) => browser.value(`(showState({ready: true, results_changed: ${difference}}, {summary: 'x'}),
      document.querySelector('#release').hidden || document.querySelector('#release').textContent)`);
    assert.equal(await shown('"the <b>result</b> differs"'), 'The <b>result</b> differs.');
    assert.equal(await shown('undefined'), true);
  },

  async 'says on the leader and on the follower that no further failure is tolerated'() {
    nodes[2].node.kill('SIGKILL');
    for (const node of [nodes[1], nodes[0]]) {
      await watch(node);
      await untilText('#redundancy', /^No further failure is tolerated: node 3 is not connected\./);
      await untilText('#state', /^ready, but no further failure is tolerated$/);
      assert.equal(await stateStyle(), 'warn');
      while ((await fetch(`http://${node.admin}/ready`)).status !== 200);  // an election may come between
    }
    writeFileSync(`${folder}/admin-degraded.png`, await browser.screenshot());
  },

  async 'says that there is no leader, and that the node is gone'() {
    nodes[1].node.kill('SIGKILL');
    await untilText('#state', /^no leader known$/);
    await untilText('#members', /not connected/);
    nodes[0].node.kill('SIGKILL');
    await untilText('#state', /^this node does not answer$/);
    assert.equal(await browser.value('document.querySelector("#redundancy").hidden'), true);
  },

  async 'signs a user in over https, and says why it does not'() {
    nodes.push(await start(4, `4=127.0.0.1:${lonePort}`, data, ['--tls-dir', certs]));
    administer(['user', 'set', 'zoë', '--role', 'read', '--ask-password'], 'pä:ss €');
    await browser.open(`https://${nodes[3].admin}/`);
    await untilText('#state', /certificate or password/);
    await signIn('zoë', 'wrong');
    await untilText('#state', /wrong|invalid/);
    assert.equal(await browser.value('document.querySelector("main").hidden'), true);
    await signIn('zoë', 'pä:ss €');
    await untilText('#state', /^ready$/);
    await untilText('#node', /^node 4/);
    await untilText('#redundancy', /^No failure is tolerated: the cluster has only one voter/);
    assert.equal(await stateStyle(), 'warn');

    administer(['user', 'set', 'zoë', '--role', 'none']);
    await untilText('#state', /user zoë has the role none/);
    assert.equal(await browser.value('document.querySelector("main").hidden'), true);
    await signIn('', token);
    await browser.until('!document.querySelector("main").hidden && !document.querySelector("#sign-out").hidden');
  },
};

try {
  for (const id of [1, 2, 3]) nodes.push(await start(id, cluster, data));
  browser = await Browser.start(driverPath, browserPath, [makeCertificates()]);
  for (const [name, test] of Object.entries(tests)) {
    await test();
    console.log(`ok: ${name}`);
  }
  // Refused and failed requests are logged; anything else is a fault of the page.
  const faults = (await browser.complaints()).filter((line) => !/Failed to load resource/.test(line));
  assert.deepEqual(faults, []);
} finally {
  await browser?.stop();
  for (const {node} of nodes) node.kill('SIGKILL');
  rmSync(data, {recursive: true, force: true});
}
