// A lock of npm's redlock never has two holders. The whole cluster counts as one of its servers.
const assert = require('node:assert/strict');
const Redlock = require('redlock');
const harness = require('./harness.cjs');

const lifetime = 1000;
const holdings = []; // from when to when a client could be sure to hold the lock

async function hold(redlock) {
  const refused = (error) => assert.ok(error instanceof Redlock.LockError, error);
  const asked = performance.now();
  const lock = await redlock.lock(['first', 'second'], lifetime).catch(refused);
  if (!lock) return;
  const acquired = performance.now();
  const extended = await lock.extend(lifetime).catch(refused);
  if (!extended) return; // redlock has released the lock at an unknown time
  holdings.push([acquired, Math.min(performance.now(), asked + 0.9 * lifetime)]);
  await lock.unlock().then(harness.countProgress, refused);
}

harness.run(async () => {
  const holder = (port) => {
    const redlock = new Redlock([harness.connect(port)], { retryCount: 0 }).on('clientError', harness.tolerate);
    return () => hold(redlock);
  };
  await harness.repeatUntilStopped(harness.ports.map(holder));
  const certain = holdings.filter(([from, to]) => from < to).sort((a, b) => a[0] - b[0]);
  assert.ok(certain.length > 0);
  for (let i = 1; i < certain.length; ++i)
    assert.ok(certain[i - 1][1] <= certain[i][0], `two holders: ${certain[i - 1]} and ${certain[i]}`);
});
