/** The builder's client of the socket at which its node provides base images (nodeagent/builds). */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { formatReference } from '../../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { pipeToFile } from '../../../lib/pipe-to-file.ts';
import { readAll } from '../../../lib/read-all.ts';
import { parseManifest } from '../../../nodeagent/images/image-manifest.ts';
import type { WithNodeImage } from '../base-images.ts';

export function nodeImages(socketPath: string, signal: AbortSignal): WithNodeImage {
  const call = async (method: string, path: string): Promise<IncomingMessage> => {
    const sent = request({ socketPath, method, path, signal, agent: false }).on('error', () => {});
    const [response] = (await once(sent.end(), 'response')) as [IncomingMessage];
    if (response.statusCode === 200) return response;
    throw ApiError.fromStatus(JSON.parse(`${await readAll(response)}`), response.statusCode ?? 500);
  };
  const save = async (digest: string, directory: string): Promise<void> => {
    const manifest = await readAll(await call('GET', `/blobs/${digest}`));
    const { config, layers } = parseManifest(manifest);
    await writeFile(join(directory, 'manifest.json'), manifest);
    for (const blob of new Set([config, ...layers].map((each) => each.digest)))
      await pipeToFile(await call('GET', `/blobs/${blob}`), join(directory, blob.replace(/^\w+:/, '')));
  };
  // The node serves only the blobs of the last image.
  const turns = new InFlightLimit(1);
  return ({ name, always }, use) =>
    turns.run(async () => {
      const query = new URLSearchParams({ reference: formatReference(name), always: `${always}` });
      const { digest } = JSON.parse(`${await readAll(await call('POST', `/pull?${query}`))}`) as {
        digest: string;
      };
      return use({ digest, save: (directory) => save(digest, directory) });
    });
}
