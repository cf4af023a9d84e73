// Tests the page of the admin port in a browser: with a keelkv cluster that needs a token and loses its nodes one by one,
// with three hosts, and with a node that has TLS and users.
// Usage: node admin_page.mjs <keelkv> <upgrade_host> <chromedriver> <chromium> <output folder>
import assert from 'node:assert/strict';
import {execFileSync, spawn, spawnSync} from 'node:child_process';
import {X509Certificate, createHash} from 'node:crypto';
import {once} from 'node:events';
import {mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync} from 'node:fs';
import {connect, createServer} from 'node:net';
import {dirname} from 'node:path';
import {createInterface} from 'node:readline';
import {setTimeout as pause} from 'node:timers/promises';

import {Browser} from './browser.mjs';

const [program, hostProgram, driverPath, browserPath, folder] = process.argv.slice(2);
const token = 'a-token-of-24-characters';
// A loopback address that other tests do not use, so that they cannot take a port before its node does.
const ownHost = `127.${1 + (process.pid >> 14) % 250}.${(process.pid >> 7) % 128}.${1 + process.pid % 128}`;

async function freeAddresses(count, host = ownHost) {
  const servers = await Promise.all(Array.from({length: count}, () => new Promise((resolve, reject) => {
    const server = createServer().once('error', reject).listen(0, host, () => resolve(server));
  })));
  const addresses = servers.map((server) => `${host}:${server.address().port}`);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return addresses;
}

mkdirSync(folder, {recursive: true});
const data = mkdtempSync(`${folder}/data-`);
writeFileSync(`${data}/token`, token);
const processes = [];
let nodes = [];  // the members that run
let browser;

function run(path, words, stdin = 'ignore') {
  processes.push(spawn(path, words, {stdio: [stdin, 'pipe', 'inherit']}));
  return processes.at(-1);
}

// Starts a node, and returns its process and its addresses.
async function start(id, cluster, flags = []) {
  const node = run(program, ['--id', id, '--cluster', cluster, '--listen', '127.0.0.1:0', '--data', `${data}/${id}`,
    '--admin', '127.0.0.1:0', '--admin-token-file', `${data}/token`, ...flags]);
  for await (const line of createInterface({input: node.stdout})) {
    return {id, node, admin: line.match(/admin (?:https:\/\/)?([^, ]+)/)[1], clients: Number(line.match(/clients [^,]+:(\d+)/)[1])};
  }
  throw new Error(`node ${id} ended before it was ready`);
}

function kill(victim) {
  victim.node.kill('SIGKILL');
  nodes = nodes.filter((each) => each !== victim);
}

// Repeats what an election may get in the way of, until it returns something.
async function eventually(attempt) {
  for (const deadline = Date.now() + 60_000; Date.now() < deadline; await pause(50)) {
    const result = await attempt();
    if (result) return result;
  }
  throw new Error(`this never succeeded: ${attempt}`);
}

const request = (node, path, body) => fetch(`http://${node.admin}${path}`, {
  headers: {Authorization: `Bearer ${token}`, ...(body && {'Content-Type': 'application/json', 'Keel-Request': '1'})},
  ...(body && {method: 'POST', body: JSON.stringify(body)})});
const statusOf = async (node) => (await request(node, '/status')).json();
const leaderAmong = (candidates) => eventually(async () => {
  const statuses = await Promise.all(candidates.map(statusOf));
  return candidates.find((_, i) => statuses[i].role === 'leader' && statuses[i].ready);
});

async function redis(node, command) {
  const client = connect(node.clients, '127.0.0.1');
  client.write(`${command}\r\n`);
  const [reply] = await once(client, 'data');
  client.destroy();
  return `${reply}`;
}

const text = (selector) => browser.value('document.querySelector(arguments[0]).textContent', selector);
const isShown = (selector) => browser.value('document.querySelector(arguments[0]).checkVisibility()', selector);
const save = async (name) => writeFileSync(`${folder}/${name}.png`, await browser.screenshot());
const labels = (selector) => browser.value('[...document.querySelectorAll(arguments[0])].map((each) => each.textContent)', `${selector} text`);

// The condition that each selector finds a visible element whose text fits its pattern.
const shows = (patterns) => Object.entries(patterns).map(([selector, pattern]) =>
  `[...document.querySelectorAll(${JSON.stringify(selector)})].some((each) => each.checkVisibility() && ${pattern}.test(each.textContent))`)
  .join(' && ');
const untilShown = (patterns) => browser.until(shows(patterns));

const signIn = (user, secret) => browser.value(`(document.querySelector('#user').value = arguments[0],
  document.querySelector('#token').value = arguments[1], document.querySelector('#sign-in button').click())`, user, secret);

async function watch(node) {
  await browser.open(`http://${node.admin}/`);
  const first = await browser.until(`${shows({'#prompt': /./})} ? 'form' : ${shows({'#node': /./})}`);
  if (first === 'form') await signIn('', token);
}

// Waits for texts on the leader's page, and follows the leadership if it moves meanwhile. Returns the leader.
const untilLeaderShows = (candidates, patternsFor) => eventually(async () => {
  const leader = await leaderAmong(candidates);
  await watch(leader);
  const outcome = await browser.until(`${shows(patternsFor(leader))} ? 'shown' : ${shows({'#node': /follower|candidate/})}`);
  return outcome === 'shown' && leader;
});

const assertFitsNarrowWindow = (name) => browser.withWidth(360, async () => {
  assert.deepEqual(await browser.value(`[...document.querySelectorAll('section, figure, td')]
    .filter((each) => each.getBoundingClientRect().right > document.documentElement.clientWidth).map((each) => each.textContent)`), []);
  await save(name);
});

// What the page says about a node that it has lost, whether that node hangs or has ended.
async function assertNothingIsCurrent() {
  await untilShown({'#state.bad': /^this node does not answer$/, '#age': /^The data below is [\d.]+ (s|min) old\./, 'main.old': /./,
    '#writes.soft': /Unknown[^]*another node/, '#stop.soft': /Unknown[^]*another node/, '#node': /^node \d$/, '#throughput output': /^–$/});
}

const certs = `${data}/certs`;
const keelctlPath = `${dirname(program)}/keelctl`;
const keelctl = (words, input = '') => execFileSync(keelctlPath, words, {input});

const administer = (node, words, input) => eventually(() => {
  try {
    return keelctl([...words, '--admin', node.admin, '--tls-dir', certs], input);
  } catch {
    return null;
  }
});

// Returns the flag with which the browser trusts that node's key, and no other.
function makeCertificates() {
  keelctl(['cert', 'init', certs]);
  keelctl(['cert', 'node', certs, '--id', '5']);
  keelctl(['cert', 'user', certs, 'root', '--role', 'admin']);
  const key = new X509Certificate(readFileSync(`${certs}/node-5.crt`)).publicKey.export({type: 'spki', format: 'der'});
  return `--ignore-certificate-errors-spki-list=${createHash('sha256').update(key).digest('base64')}`;
}

const tests = {
  async 'asks for the token with a plain form, and asks the node nothing more meanwhile'() {
    await browser.open(`http://${nodes[0].admin}/`);
    await untilShown({'#prompt:not(.bad)': /^Sign in with the admin token/});
    assert.equal(await browser.value('document.body.innerText.match(/header|Members|User/)'), null);
    await save('admin-sign-in');
    assert.equal(await browser.value(`(async () => {
      const [real, asked] = [fetch, []];
      window.fetch = (...request) => (asked.push(request), real(...request));
      lookAtNode();
      await new Promise((resolve) => setTimeout(resolve));
      window.fetch = real;
      return asked.length;
    })()`), 0);
    await signIn('', 'not-the-token');
    await untilShown({'#prompt.bad': /^The token is wrong/});
    await signIn('', token);
    await untilShown({main: /Members/, '#cluster': /^keelkv$/});
  },

  async 'says that a node was removed'() {
    const removed = nodes.pop();
    await eventually(async () => (await statusOf(removed)).ready);
    await eventually(async () => {
      await request(nodes[0], '/members', {changes: `${removed.id} none`});
      return (await statusOf(nodes[0])).members.length === 3;
    });
    await watch(removed);
    await untilShown({'#writes.bad strong': /^This node was removed$/, '#node': /removed$/, '#state': /^(this node|node 4) was removed/});
    await save('admin-removed');
    kill(removed);
  },

  async 'says on the leader which nodes may be stopped, and refers to it on a follower'() {
    await eventually(async () => {
      const leader = await leaderAmong(nodes);
      await watch(nodes.find((each) => each !== leader));
      return await browser.until(`${shows({'#stop strong': /^Ask the leader, node \d$/, '#stop p': /^1 failure is tolerated\./,
    '#writes.good': /Writes are accepted/})} ? 'shown' : ${shows({'#node': /leader/})}`) === 'shown';
    });
    await untilLeaderShows(nodes, () => ({'#state.good': /^ready$/, '#writes.good strong': /^Writes are accepted$/,
      '#stop.good strong': /^One of the nodes 1, 2, and 3$/, '#stop p': /^1 failure is tolerated\.$/,
      '#members': /leader/, '#members td': /^connected$/}));
    assert.equal(await browser.value('document.querySelectorAll("#members tr").length'), 3);
    await assertFitsNarrowWindow('admin-narrow');
  },

  async 'writes events as sentences'() {
    await untilShown({'#events': /Node \d leads in term \d+\./});
    const lines = await browser.value('[...document.querySelectorAll("#events li")].map((line) => line.lastChild.textContent)');
    for (const line of lines) assert.match(line, /^[A-Z][a-z]* .*\.$/);
    assert.match(await browser.value('document.querySelector("#events li:last-child").title'), /^[A-Z][a-z]+[A-Z]/);
  },

  async 'draws throughput and latency while clients write'() {
    const client = connect(nodes[0].clients, '127.0.0.1');
    client.on('data', () => client.write('INCR n\r\n'));
    client.write('INCR n\r\n');
    for (const chart of ['#throughput', '#sync'])
      await browser.until(`(document.querySelector("${chart} path").getAttribute("d") ?? "").includes("L")`);
    await untilShown({'#throughput output': /^[\d,]*[1-9][\d,]*$/, '#sync output': /^[\d.]+ (µs|ms|s)$/});
    await save('admin');
    client.destroy();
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
      const real = chart.samples;
      chart.samples = [];
      for (const [value, at] of arguments[1]) chart.add(value, at);
      const shown = [[...chart.figure.querySelectorAll('.y text')].map((tick) => tick.textContent).join(), chart.figure.querySelector('path').getAttribute('d')];
      chart.samples = real;
      return shown;
    })()`, name, samples);
    assert.deepEqual(await draw('throughput', [[9e9, 0], [5000, 67_000], [20_000, 70_000], [10_000, 130_000]]),
      ['0k/s,5k/s,10k/s,15k/s,20k/s', 'M47.5 75h0L50 0M100 50h0']);
    assert.deepEqual(await draw('throughput', [[0, 0]]), ['0/s,1/s,2/s,3/s,4/s', 'M100 100h0']);
    assert.equal((await draw('sync', [[0.08, 0]]))[0], '0 µs,20 µs,40 µs,60 µs,80 µs');
    assert.equal((await draw('sync', [[1310.72, 0]]))[0], '0 s,0.5 s,1 s,1.5 s');
  },

  async 'shows no groups for a replica, and what nodes say as text'() {
    assert.equal(await isShown('#groups'), false);
    const totals = {in_cluster: 12000, changing: 0, here: 9, led_here: 3, awake: 1, unavailable: 1, degraded: 0, log_bytes: 5, log_free_bytes: 9};
    await browser.value('showGroups(arguments[0])', {...totals, groups: [{id: '9007199254740993', voters: [1, 2], leader: 0, problem: '<b>no</b>'}]});
    assert.match(await text('#totals'), /In the cluster12,000/);
    assert.equal(await text('#worst tbody'), '90071992547409931, 2–<b>no</b>');
    const shown = (difference) => browser.value(`(showStatus({...node.value.status, results_changed: ${difference}}),
      document.querySelector('#release').hidden || document.querySelector('#release').textContent)`);
    assert.equal(await shown('"the <b>result</b> differs"'), 'The <b>result</b> differs.');
    assert.equal(await shown('undefined'), true);
  },

  async 'says that writes are refused at maxmemory, as keelctl does'() {
    assert.match(await redis(nodes[0], 'CONFIG SET maxmemory 1mb'), /^\+OK/);
    let key = 0;
    await eventually(async () => (await redis(nodes[0], `SETRANGE key${++key} 300000 x`)).startsWith('-OOM') &&
      (await statusOf(nodes[0])).writes_refused);
    await watch(nodes[0]);
    await untilShown({'#state.bad': /^writes are refused$/, '#writes.bad p': /^maxmemory allows 1048576 bytes.*OOM; delete keys/});
    await save('admin-full');
    await eventually(() => spawnSync(keelctlPath, ['status', '--admin', nodes[0].admin, '--token-file', `${data}/token`])
      .stdout.includes('refuses writes: maxmemory allows'));
    assert.match(await redis(nodes[0], 'CONFIG SET maxmemory 64mb'), /^\+OK/);
    await eventually(async () => !(await statusOf(nodes[0])).writes_refused);
  },

  async 'shows nothing as current while the leader is frozen, and recovers with it'() {
    const frozen = await untilLeaderShows(nodes, () => ({'#writes.good': /./, '#throughput output': /\d/}));
    frozen.node.kill('SIGSTOP');
    await assertNothingIsCurrent();
    await browser.until(`[...document.querySelector('#throughput path').getAttribute('d').matchAll(/[ML]([\\d.]+)/g)]
      .every(([, x]) => x < 98)`);  // the line ends before "now"
    await save('admin-frozen');
    frozen.node.kill('SIGCONT');
    await untilShown({'#writes.good': /./, 'main:not(.old)': /./});
    assert.equal(await isShown('#age'), false);
  },

  async 'says on a new leader that the lag of the dead one is unknown, and that no node may be stopped'() {
    const dead = await leaderAmong(nodes);
    await eventually(async () => (await (await request(nodes.find((each) => each !== dead), '/redundancy')).json()).absent.length === 0);
    kill(dead);
    await eventually(async () => {
      const leader = await leaderAmong(nodes);
      if ((await statusOf(leader)).members.find(({id}) => id === dead.id).lag === undefined) return true;
      await request(leader, '/transfer', {});  // it took over just before the kill, and has heard from that node
      return false;
    });
    await untilLeaderShows(nodes, () => ({
      '#members tr': new RegExp(`^${dead.id}voter.*not connectedunknownnone yet$`), '#stop.warn strong': /^Stop no node$/,
      '#stop p': new RegExp(`^No further failure is tolerated: node ${dead.id} is not connected\\.$`),
      '#state.warn': /^ready, but no further failure is tolerated$/, '#writes.good': /./}));
    await save('admin-degraded');
  },

  async 'says that writes fail without a majority, what to start, and who was lost'() {
    const [survivor, victim] = nodes;
    await watch(survivor);
    await untilShown({'#members td': /^connected$/});
    kill(victim);
    await untilShown({'#state.bad': /^no leader known$/, '#writes.bad strong': /^Writes fail$/, '#stop.bad strong': /^Stop no node$/,
      '#writes p': /Start at least 1 of node \d \([\d.:]+\) and node \d \([\d.:]+\)\./,
      '#events .bad': new RegExp(`The connection to node ${victim.id} at [\\d.:]+ is lost\\.`)});
    await save('admin-outage');
  },

  async 'marks the data of a killed node as old'() {
    kill(nodes[0]);
    await assertNothingIsCurrent();
  },

  async 'answers for the groups of a host'() {
    const addresses = await freeAddresses(6);
    const members = [1, 2, 3].map((id) => `${id}=${addresses[id + 2]}`);
    const hosts = [1, 2, 3].map((id) => ({id, admin: addresses[id - 1],
      node: run(hostProgram, [id, `${data}/host-${id}`, addresses[id - 1], '-', ...members], 'pipe')}));
    const replies = createInterface({input: hosts[0].node.stdout})[Symbol.asyncIterator]();
    for (const command of ['create 7', 'add 7 key']) {
      await eventually(async () => {
        hosts[0].node.stdin.write(`${command}\n`);
        return /^ok|^error exists/.test((await replies.next()).value);
      });
    }
    await eventually(() => Promise.all(hosts.map(statusOf)).catch(() => null));
    const leader = await untilLeaderShows(hosts, () => ({'#totals': /In the cluster1/, '#writes.good p': /^Every group/,
      '#stop.good strong': /^One of the nodes 1, 2, and 3$/}));
    for (const host of hosts.filter((each) => each !== leader)) kill(host);
    await untilShown({'#writes.bad strong': /^Writes fail in 1 group$/, '#writes p': /Start at least 1 of node/,
      '#stop strong': /^Stop no node$/, '#worst tbody tr': /^71, 2, 3/});
    await save('admin-host');
    await assertFitsNarrowWindow('admin-host-narrow');
    kill(leader);
  },

  async 'signs a user in over https, and says why it does not'() {
    const lone = await start(5, `5=${await freeAddresses(1, '127.0.0.1')}`, ['--tls-dir', certs]);
    await administer(lone, ['user', 'set', 'zoë', '--role', 'read', '--ask-password'], 'pä:ss €');
    await browser.open(`https://${lone.admin}/`);
    await untilShown({'#prompt:not(.bad)': /user/});
    await signIn('zoë', 'wrong');
    await untilShown({'#prompt.bad': /wrong|invalid/i});
    assert.equal(await isShown('main'), false);
    await signIn('zoë', 'pä:ss €');
    await untilShown({'#state.warn': /^ready$/, '#node': /^node 5/, '#stop p': /^No failure is tolerated: the cluster has only one voter/});

    await administer(lone, ['user', 'set', 'zoë', '--role', 'none']);
    await untilShown({'#prompt.bad': /user zoë has the role none/i});
    assert.equal(await isShown('main'), false);
    assert.equal(await isShown('#answers'), false);
    await signIn('', token);
    await untilShown({main: /Members/, '#sign-out': /./});
  },
};

try {
  const cluster = (await freeAddresses(4)).map((address, i) => `${i + 1}=${address}`).join(',');
  nodes = await Promise.all([1, 2, 3, 4].map((id) => start(id, cluster)));
  browser = await Browser.start(driverPath, browserPath, [makeCertificates()]);
  for (const [name, test] of Object.entries(tests)) {
    const began = Date.now();
    await test().catch(async (error) => {
      console.log(`FAILED: ${name}. The page shows:\n${await browser.value('document.body.innerText')}`);
      throw error;
    });
    console.log(`ok: ${name} (${Date.now() - began} ms)`);
  }
  // Refused and failed requests are logged; anything else is a fault of the page.
  const faults = (await browser.complaints()).filter((line) => !/Failed to load resource/.test(line));
  assert.deepEqual(faults, []);
} finally {
  for (const each of processes) each.kill('SIGKILL');
  await browser?.stop();
  rmSync(data, {recursive: true, force: true, maxRetries: 5});
}
