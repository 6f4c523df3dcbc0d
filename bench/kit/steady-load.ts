/**
 * A load generator that requests a URL 200 times per second, each time on a new connection. It prints one
 * line when it has started. When stdin provides a timestamp and closes, it prints as JSON the results of the
 * requests that started after that time.
 */
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import { sleep, systemClock } from '../../lib/clock.ts';

export interface RequestResult {
  /** The HTTP status code, or the error code if the request failed. */
  status: number | string;
  /** The start of the request, on the generator's monotonic clock. */
  startMs: number;
  tookMs: number;
}

const [url = ''] = process.argv.slice(2);
const perSecond = 200;
const timeoutMs = 30_000;

function ask(): Promise<RequestResult> {
  const startMs = performance.now();
  return new Promise((resolve) => {
    const end = (status: RequestResult['status']): void =>
      resolve({ status, startMs, tookMs: performance.now() - startMs });
    const fail = ({ code, message }: NodeJS.ErrnoException): void => end(code ?? message);
    get(url, { agent: false, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
      response.on('error', fail).on('end', () => end(response.statusCode ?? 0));
      response.resume();
    }).on('error', fail);
  });
}

const asked: { atMs: number; ending: Promise<RequestResult> }[] = [];
let fromMs: number | undefined;
void text(process.stdin).then((said) => (fromMs = Number(said)));
console.log((await ask()).status);
for (const startMs = performance.now(); fromMs === undefined; await sleep(systemClock, 5))
  while (asked.length < ((performance.now() - startMs) * perSecond) / 1000)
    asked.push({ atMs: systemClock.now(), ending: ask() });
const endings = await Promise.all(asked.filter(({ atMs }) => atMs > fromMs!).map(({ ending }) => ending));
// Exit explicitly, because earlier requests may still be hanging.
process.stdout.write(JSON.stringify(endings), () => process.exit());
