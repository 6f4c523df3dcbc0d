/** An npm registry that has each package at the top of the checkout's node_modules, in the installed version. */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { execa } from 'execa';
import { root } from '../../tiers/test-files.ts';

export async function serveNpm(
  { url = '', headers }: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const json = (value: object): void =>
    void response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(value));
  if (url === '/-/npm/v1/security/advisories/bulk') return json({});
  const [, name, file] = /^\/((?:@[\w.-]+\/)?\w[\w.-]*)(?:\/-\/(.+))?$/.exec(url.replace(/%2f/i, '/')) ?? [];
  const cwd = join(root, 'node_modules', name ?? '');
  if (!name || !existsSync(join(cwd, 'package.json'))) return void response.writeHead(404).end();

  const flags = [
    '--sort=name',
    '--owner=0',
    '--group=0',
    '--exclude=node_modules',
    '--transform=s,^\\.,package,',
  ];
  const { stdout: archive } = await execa({
    cwd,
    encoding: 'buffer',
    stripFinalNewline: false,
  })`tar -cz ${flags} .`;
  if (file) return void response.end(archive);
  const manifest: { version: string } = JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8'));
  const { version } = manifest;
  const dist = {
    tarball: `https://${headers.host}/${name}/-/${name.split('/').at(-1)}-${version}.tgz`,
    integrity: `sha512-${createHash('sha512').update(archive).digest('base64')}`,
  };
  json({ name, 'dist-tags': { latest: version }, versions: { [version]: { ...manifest, dist } } });
}
