// Tests the page of the admin port in a browser, with two nodes that need a token, and one with TLS and users.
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
const [thirdPort, ...ports] = await freePorts(3);
const cluster = ports.map((port, i) => `${i + 1}=127.0.0.1:${port}`).join(',');
const nodes = [];
let browser;

const text = (selector) => browser.value('document.querySelector(arguments[0]).textContent', selector);
const untilText = (selector, pattern) =>
  browser.until(`${pattern}.test(document.querySelector(${JSON.stringify(selector)}).textContent)`);

const signIn = (user, secret) => browser.value(`(document.querySelector('#user').value = arguments[0],
  document.querySelector('#token').value = arguments[1], document.querySelector('#sign-in button').click())`, user, secret);

const certs = `${data}/certs`;
const keelctl = (words, input = '') => execFileSync(`${dirname(program)}/keelctl`, words, {input});

// Repeats what an election may get in the way of.
function administer(words, input) {
  for (const deadline = Date.now() + 60_000; ;) {
    try {
      return keelctl([...words, '--admin', nodes[2].admin, '--tls-dir', certs], input);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

// Returns the flag with which the browser trusts that node's key, and no other.
function makeCertificates() {
  keelctl(['cert', 'init', certs]);
  keelctl(['cert', 'node', certs, '--id', '3']);
  keelctl(['cert', 'user', certs, 'root', '--role', 'admin']);
  const key = new X509Certificate(readFileSync(`${certs}/node-3.crt`)).publicKey.export({type: 'spki', format: 'der'});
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

  async 'shows both members, the leader and the events'() {
    await untilText('#state', /^ready$/);
    assert.equal(await text('#cluster'), 'keelkv');
    await untilText('#members', /leader/);
    assert.equal(await browser.value('document.querySelectorAll("#members tr").length'), 2);
    await untilText('#members', /this node.*connected|connected.*this node/);
    await untilText('#events', /LeaderChanged node \d/);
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

  async 'shows no groups for a replica, and those of a host as text'() {
    assert.equal(await browser.value('document.querySelector("#groups").hidden'), true);
    const totals = {in_cluster: 12000, changing: 0, here: 9, led_here: 3, awake: 1, unavailable: 1, degraded: 0, log_bytes: 5, log_free_bytes: 9};
    await browser.value('showGroups(arguments[0])', {...totals, groups: [{id: '9007199254740993', voters: [1, 2], leader: 0, problem: '<b>no</b>'}]});
    assert.match(await text('#totals'), /In the cluster12,000/);
    assert.equal(await text('#worst tbody'), '90071992547409931, 2–<b>no</b>');
  },

  async 'says that there is no leader, and that the node is gone'() {
    nodes[1].node.kill('SIGKILL');
    await untilText('#state', /^no leader known$/);
    await untilText('#members', /not connected/);
    nodes[0].node.kill('SIGKILL');
    await untilText('#state', /^this node does not answer$/);
  },

  async 'signs a user in over https, and says why it does not'() {
    nodes.push(await start(3, `3=127.0.0.1:${thirdPort}`, data, ['--tls-dir', certs]));
    administer(['user', 'set', 'zoë', '--role', 'read', '--ask-password'], 'pä:ss €');
    await browser.open(`https://${nodes[2].admin}/`);
    await untilText('#state', /certificate or password/);
    await signIn('zoë', 'wrong');
    await untilText('#state', /wrong|invalid/);
    assert.equal(await browser.value('document.querySelector("main").hidden'), true);
    await signIn('zoë', 'pä:ss €');
    await untilText('#state', /^ready$/);
    await untilText('#node', /^node 3/);

    administer(['user', 'set', 'zoë', '--role', 'none']);
    await untilText('#state', /user zoë has the role none/);
    assert.equal(await browser.value('document.querySelector("main").hidden'), true);
    await signIn('', token);
    await browser.until('!document.querySelector("main").hidden && !document.querySelector("#sign-out").hidden');
  },
};

try {
  for (const id of [1, 2]) nodes.push(await start(id, cluster, data));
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
