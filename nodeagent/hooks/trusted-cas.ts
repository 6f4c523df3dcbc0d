/** Gives builders and deployers the CAs that the node trusts, wherever the node keeps them. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { privateCaCertificates, systemCaCertificates } from '../../lib/outbound/system-cas.ts';
import { caDirectory, privateCasFile, trustedCasFile } from '../builds/builder-inputs.ts';
import { containerDirectory, taskDirectory } from '../volumes/task-directory.ts';
import { isBuilderOrDeployer } from './fetch.ts';
import { isPlainProcess, type StartHook, setVariables, variablesOf } from './hook.ts';

export const trustedCasHook: StartHook = async (start) => {
  const { node, container, record, spec, cid } = start;
  if (!node.outbound || !isBuilderOrDeployer(container)) return undefined;
  const source = join(containerDirectory(taskDirectory(node, record.uid), cid), 'cas');
  await mkdir(source, { recursive: true, mode: 0o711 });
  const write = (name: string, certificates: readonly string[]): Promise<void> =>
    writeFile(join(source, name), certificates.map((pem) => `${pem}\n`).join(''), { mode: 0o644 });
  await write(trustedCasFile, systemCaCertificates(node.outbound.variables));
  await write(privateCasFile, privateCaCertificates(node.outbound.variables));
  const destination = isPlainProcess(start) ? source : caDirectory;
  if (destination !== source) spec.mounts = [...(spec.mounts ?? []), { source, destination, readOnly: true }];
  const file = join(destination, trustedCasFile);
  setVariables(start, { SSL_CERT_FILE: file, GIT_SSL_CAINFO: file, ...variablesOf(start) });
  return undefined;
};
