// Three socket.io servers, each with its Redis adapter on another node. Broadcasts arrive in order and at most once.
// After each failover they reach all servers again, and each server counts all others.
const assert = require('node:assert');
const { once } = require('node:events');
const http = require('node:http');
const { createAdapter } = require('@socket.io/redis-adapter');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');
const harness = require('./harness.cjs');

process.on('unhandledRejection', harness.tolerate); // the adapter does not wait for its commands

async function startServer(port) {
  const listener = http.createServer().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const adapter = createAdapter(harness.connect(port), harness.connect(port), { requestsTimeout: 500 });
  const place = { server: new Server(listener, { adapter }), last: 0 };
  const client = io(`ws://127.0.0.1:${listener.address().port}`, { transports: ['websocket'] });
  client.on('number', (number, acknowledge) => {
    // The sender's adapter forgets a request at its timeout, and takes one that returns later for another server's.
    assert.ok(port === harness.ports[0] || number > place.last, `broadcast ${number} has arrived after ${place.last}`);
    place.last = number;
    acknowledge();
  });
  await once(client, 'connect');
  return place;
}

harness.run(async () => {
  const places = await Promise.all(harness.ports.map(startServer));
  let number = 0;
  // Only the first server broadcasts. Its node is never killed, so its client never sends a command again.
  async function round() {
    try {
      const answers = await places[0].server.timeout(500).emitWithAck('number', ++number);
      const sockets = await places[number % places.length].server.fetchSockets();
      if (answers.length === places.length && sockets.length === places.length) harness.countProgress();
    } catch (error) {
      if (!/timed out|timeout reached/.test(error.message)) throw error;
    }
  }
  await harness.repeatUntilStopped([round]);
});
