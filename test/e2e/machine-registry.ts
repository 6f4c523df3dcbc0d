/** Pushes and pulls stored images with skopeo, from a simulated server and with its administrator's certificate. */
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { buildBusyboxImage } from '../../nodeagent/images/archives/busybox-image.ts';
import type { SeparateMachine } from '../kit/world/separate-machine.ts';

export interface MachineRegistry {
  /** Stores busybox under the name in the namespace `default`, and returns its manifest's digest. */
  push(image: string): Promise<string>;
  /** Downloads and verifies every layer, and returns the manifest's digest. */
  pull(image: string): Promise<string>;
}

export async function registryOf(server: SeparateMachine): Promise<MachineRegistry> {
  const directory = mkdtempSync(join(server.directory, 'images-'));
  const [archive, certificates, digestFile] = ['busybox.tar', 'certificates', 'digest'].map((name) =>
    join(directory, name),
  ) as [string, string, string];
  const config = await loadClusterConfig([join(server.directory, 'kubeconfig')]);
  mkdirSync(certificates);
  const files = {
    'ca.crt': config.ca,
    'client.cert': config.clientCertificate,
    'client.key': config.clientKey,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(certificates, name), text!);
  await buildBusyboxImage({ binary: '/bin/busybox', archive });
  const urlOf = (image: string): string => `docker://${new URL(config.server).host}/default/${image}`;
  const copy = async (...args: string[]): Promise<string> => {
    await server.start('skopeo', 'copy', '--quiet', `--digestfile=${digestFile}`, ...args);
    return readFileSync(digestFile, 'utf8');
  };
  return {
    push: (image) => copy(`--dest-cert-dir=${certificates}`, `oci-archive:${archive}`, urlOf(image)),
    pull: (image) =>
      copy(`--src-cert-dir=${certificates}`, urlOf(image), `dir:${mkdtempSync(join(directory, 'pull-'))}`),
  };
}
