import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { privateCaCertificates } from '../../../../lib/outbound/system-cas.ts';
import { addPrivateCas } from '../../../../operations/build/cluster/run-cas.ts';
import { privateCa } from '../../../kit/private-ca.ts';
import { scratchPath } from '../../../kit/scratch-path.ts';
import { writeFiles } from '../../compose/projects.ts';

function directoryWith(files: Record<string, string>): string {
  const directory = scratchPath('gantry-cas-');
  writeFiles(directory, files);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

it.each<[Record<string, string>, string]>([
  [{ 'root/etc/ssl/cert.pem': 'image\n' }, 'private\nimage\n'],
  [{}, 'public\nprivate\n'],
])('RUN in an image with %j trusts %j, and keeps its own variables', async (files, expected) => {
  const bundle = directoryWith({
    ...files,
    'private.pem': 'private\n',
    'trusted.pem': 'public\nprivate\n',
    'config.json': JSON.stringify({
      root: { path: 'root' },
      process: { env: ['APT_CONFIG=/own'] },
      mounts: [],
    }),
  });
  await addPrivateCas(bundle, bundle);
  const config = JSON.parse(readFileSync(join(bundle, 'config.json'), 'utf8'));
  const variables = Object.fromEntries(config.process.env.map((entry: string) => entry.split('=')));
  const [{ source, destination }] = config.mounts;
  expect(readFileSync(variables['SSL_CERT_FILE'].replace(destination, source), 'utf8')).toBe(expected);
  expect(variables['APT_CONFIG']).toBe('/own');
});

it('a private CA is one that was added, is trusted and is not public', async () => {
  const [added, distrusted] = await Promise.all([privateCa(['a.test']), privateCa(['b.test'])]);
  const directory = directoryWith({
    bundle: `${rootCertificates[0]}\n${added.ca}`,
    'anchors/old.crt': distrusted.ca,
  });
  expect(
    privateCaCertificates({ SSL_CERT_FILE: join(directory, 'bundle') }, [join(directory, 'anchors')]),
  ).toEqual([added.ca.trim()]);
});
