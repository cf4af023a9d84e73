// npm's rate-limiter-flexible never grants a point twice, or more points than the limit.
const assert = require('node:assert/strict');
const { RateLimiterRedis, RateLimiterRes } = require('rate-limiter-flexible');
const harness = require('./harness.cjs');

const points = 500;
const granted = new Set();
let user = 0; // the next one begins when this one is refused

async function consume(limiter) {
  const key = user;
  try {
    const { consumedPoints } = await limiter.consume(key);
    const grant = `point ${consumedPoints} of user ${key}`;
    assert.ok(consumedPoints <= points && !granted.has(grant), `wrongly granted: ${grant}`);
    granted.add(grant);
    harness.countProgress();
  } catch (refusal) {
    if (!(refusal instanceof RateLimiterRes)) throw refusal;
    assert.ok(refusal.consumedPoints > points && refusal.msBeforeNext > 0);
    user = Math.max(user, key + 1);
  }
}

harness.run(async () => {
  const consumer = (port) => {
    const limiter = new RateLimiterRedis({ storeClient: harness.connect(port), points, duration: 3600 });
    return () => consume(limiter);
  };
  await harness.repeatUntilStopped(harness.ports.map(consumer));
});
