// npm's BullMQ runs every job whose addition it has acknowledged.
const assert = require('node:assert/strict');
const { once, EventEmitter } = require('node:events');
const { Queue, QueueEvents, Worker } = require('bullmq');
const harness = require('./harness.cjs');

const kinds = [{}, { priority: 3 }, { delay: 20 }, { lifo: true }, { removeOnComplete: 5 }, { attempts: 5 }];
const finished = new Set();
const outstanding = new Set(); // acknowledged and not finished
const changes = new EventEmitter();
let added = 0;
let announced = 0;

async function work(job) {
  assert.deepEqual(job.data, { number: job.data.number, text: 'ü\n"', nested: [1.5, null] });
  if (job.opts.attempts > 1 && job.attemptsMade === 0) throw new Error('the first attempt fails');
  await job.updateProgress(50).catch(harness.tolerate);
  finished.add(job.data.number);
  outstanding.delete(job.data.number);
  changes.emit('finished');
  harness.countProgress();
}

async function add(queue) {
  if (outstanding.size > 20) return once(changes, 'finished');
  const number = added++;
  await queue.add('job', { number, text: 'ü\n"', nested: [1.5, null] }, kinds[number % kinds.length]);
  if (!finished.has(number)) outstanding.add(number);
}

harness.run(async () => {
  const on = (port) => ({ connection: { host: '127.0.0.1', port } });
  // A job that was handed to a worker whose reply was lost returns when its lock has expired.
  const recovery = { lockDuration: 1000, stalledInterval: 500, maxStalledCount: 100 };
  for (const port of harness.ports) {
    new Worker('jobs', work, { ...on(port), ...recovery, runRetryDelay: 100 }).on('error', () => {});
  }
  new QueueEvents('jobs', on(harness.ports[0])).on('error', harness.tolerate).on('completed', () => {
    ++announced;
    changes.emit('finished');
  });
  const queues = harness.ports.map((port) => new Queue('jobs', on(port)).on('error', harness.tolerate));
  await harness.repeatUntilStopped(queues.map((queue) => () => add(queue)));
  console.error(`waiting for the jobs ${[...outstanding]}`);
  while (outstanding.size > 0 || announced === 0) await once(changes, 'finished');
});
