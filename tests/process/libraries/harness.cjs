// What the Node.js programs of keelkv_libraries_test.cpp have in common.
const { setTimeout: pause } = require('node:timers/promises');
const { Redis } = require('ioredis');

const ports = process.argv.slice(2).map(Number);
let stopping = false;
let done = 0;
process.on('SIGTERM', () => (stopping = true));

function fail(error) {
  console.error(error);
  process.exit(1);
}

function countProgress() {
  if (++done % 25 === 0) console.log('progress');
}

// Ends the program unless the error comes from a failover.
function tolerate(error) {
  const expected = /TIMEOUT|TRYAGAIN|CLUSTERDOWN|LOADING|ECONNREFUSED|ECONNRESET|EPIPE|Connection is closed|max retries/;
  if (!expected.test(error.message)) fail(error);
}

// A client of one node, which it keeps trying to reach.
function connect(port) {
  return new Redis(port, '127.0.0.1').on('error', tolerate);
}

// Repeats each function, all at the same time, until SIGTERM.
async function repeatUntilStopped(steps) {
  const repeat = async (step) => {
    while (!stopping) await step().catch((error) => (tolerate(error), pause(20)));
  };
  await Promise.all(steps.map(repeat));
}

function run(main) {
  main().then(() => process.stdout.write('ok\n', () => process.exit(0)), fail);
}

module.exports = { ports, countProgress, tolerate, connect, repeatUntilStopped, run };
