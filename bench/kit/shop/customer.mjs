/**
 * `customer.mjs HOST CA ADDRESS...` places an order every second over HTTPS, at each address in turn, and waits until it
 * is shipped. It prints a `Visit` (shop.ts) for each order as a line of JSON, and exits when its input closes.
 */
import { Agent, request } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';

const [host, ca, ...addresses] = process.argv.slice(2);
const secureContext = createSecureContext({ ca });

async function send(method, id, agent) {
  const url = `https://${addresses[id % addresses.length]}/orders/${id}`;
  const options = {
    method,
    headers: { host },
    secureContext,
    agent,
    signal: AbortSignal.timeout(8000),
  };
  const response = await new Promise((resolve, reject) =>
    request(url, options, resolve).on('error', reject).end(),
  );
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode}`);
  return body;
}

async function visit(id) {
  const agent = new Agent({ keepAlive: true });
  let isAcknowledged = false;
  try {
    isAcknowledged = (await send('POST', id, agent)) === 'placed';
    for (const pauseMs of [300, 4000]) {
      await sleep(pauseMs);
      if ((await send('GET', id, agent)) === 'shipped') return { id, isAcknowledged };
    }
    throw new Error('not shipped');
  } catch ({ name, code, message }) {
    return { id, isAcknowledged, error: name === 'AbortError' ? 'timeout' : (code ?? message) };
  } finally {
    agent.destroy();
  }
}

let lastId = 0;
setInterval(async () => console.log(JSON.stringify(await visit(++lastId))), 1000);
process.stdin.on('end', () => process.exit()).resume();
