/** Node.js cannot parse a response that is longer than its longest string. */
import { constants } from 'node:buffer';
import { expect, test } from 'vitest';
import { Pod } from '../../api/kinds/resources.ts';
import { HttpClient } from '../../client/http-client.ts';
import type { Transport } from '../../client/transport/transport.ts';

test('a list that is too large to parse is read again in pages', async () => {
  const page = (name: string, metadata: object): Buffer =>
    Buffer.from(JSON.stringify({ metadata, items: [{ metadata: { name } }] }));
  const bodies: Record<string, Buffer> = {
    '/api/v1/pods': Buffer.allocUnsafe(constants.MAX_STRING_LENGTH + 1),
    '/api/v1/pods?limit=500': page('a', { continue: 'next' }),
    '/api/v1/pods?limit=500&continue=next': page('b', { resourceVersion: '7' }),
  };
  const request: Transport['request'] = async ({ path }) => ({
    status: 200,
    headers: {},
    body: bodies[path]!,
  });
  const { items, metadata } = await new HttpClient({ transport: { request } as Transport }).list(Pod);
  expect(items.map((pod) => pod.metadata.name)).toEqual(['a', 'b']);
  expect(metadata).toEqual({ resourceVersion: '7' });
});
