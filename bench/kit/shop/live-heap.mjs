/**
 * `live-heap.mjs PID...` collects the garbage of components through Node.js's inspector, and prints the bytes of each
 * one's heap and buffers as JSON, by PID. It must run in the network namespace of the components.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import WebSocket from 'ws';

const expression = 'gc(); gc(); ({ pid: process.pid, ...process.memoryUsage() })';
setTimeout(() => process.exit(1), 90_000).unref();

/** Waits until an inspector listens, and returns its URL, or until none does. */
async function inspector({ isOpen }) {
  for (; ; await sleep(50)) {
    const targets = fetch('http://127.0.0.1:9229/json').then((response) => response.json());
    const [target] = await targets.catch(() => []);
    if (Boolean(target) === isOpen) return target?.webSocketDebuggerUrl;
  }
}

const bytes = {};
for (const argument of process.argv.slice(2)) {
  process.kill(Number(argument), 'SIGUSR1');
  const socket = new WebSocket(await inspector({ isOpen: true }));
  await once(socket, 'open');
  const evaluate = async (params) => {
    socket.send(JSON.stringify({ id: 1, method: 'Runtime.evaluate', params }));
    return JSON.parse(await once(socket, 'message').then(([data]) => data)).result.result.value;
  };
  const { pid, heapUsed, external } = await evaluate({ expression, returnByValue: true });
  bytes[pid] = heapUsed + external;
  // The next component needs the same port.
  await evaluate({ expression: "void setTimeout(process.getBuiltinModule('inspector').close, 100)" });
  socket.terminate();
  await inspector({ isOpen: false });
}
console.log(JSON.stringify(bytes));
