/**
 * The `gantry-fetch` program, which downloads files into the working directory of a task and can extract
 * archives. The node provides the program to containers that specify no image and so run the node's own
 * programs. On failure, it prints the error and also writes it as the container's termination message.
 */
import { randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { fetchFiles } from './fetch-files.ts';
import { parseFetchRequests } from './fetch-request.ts';
import { cachedCopy } from './file-cache.ts';

const maxCacheBytes = 2 * 1024 ** 3;
const terminationLog = '/dev/termination-log';

const onMessage = (message: string): void => void process.stderr.write(`${message}\n`);

try {
  const cache = process.env['GANTRY_FETCH_CACHE'];
  const options = { directory: cache ?? '', maxBytes: maxCacheBytes, clock: systemClock };
  await fetchFiles(parseFetchRequests(process.argv.slice(2)), {
    directory: process.cwd(),
    ...(cache ? { cached: (from) => cachedCopy(from, randomUUID(), options) } : {}),
    onMessage,
  });
} catch (error) {
  onMessage(messageOf(error));
  // Write the termination message only if the container has a termination log file.
  await writeFile(terminationLog, messageOf(error), { flag: 'r+' }).catch(() => {});
  process.exitCode = 1;
}
