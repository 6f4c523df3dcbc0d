/**
 * Makes RUN instructions trust the node's private CAs. buildah would record a variable in the image, and a mount over
 * the image's own bundle would break update-ca-certificates. A script in front of runc therefore edits each container.
 *
 * Invariant: neither the image nor a cache key changes, because the files are below /dev, which is no part of a layer.
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { usualCaFiles } from '../../../lib/outbound/system-cas.ts';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import { privateCasFile, trustedCasFile } from '../../../nodeagent/builds/builder-inputs.ts';
import { readImageFile } from '../../../nodeagent/images/image-files.ts';
import { ociJson } from '../../../nodeagent/runtime/oci/config-json.ts';

const place = '/dev/gantry-cas';
const bundleFile = `${place}/bundle.pem`;
const variables = {
  SSL_CERT_FILE: bundleFile,
  CURL_CA_BUNDLE: bundleFile,
  GIT_SSL_CAINFO: bundleFile,
  REQUESTS_CA_BUNDLE: bundleFile,
  NODE_EXTRA_CA_CERTS: bundleFile,
  APT_CONFIG: `${place}/apt.conf`,
};

interface ContainerConfig {
  root: { path: string };
  process: { env: string[] };
  mounts: object[];
}

/** Returns a script that runs `editor` with the directory of each new container, and then the runtime. */
export function runtimeScript(runtime: string, editor: readonly string[]): string {
  return `#!/bin/sh
for word; do
  if [ "$last" = --bundle ]; then ${editor.map(shellQuoted).join(' ')} "$word" </dev/null || exit; fi
  last=$word
done
exec ${shellQuoted(runtime)} "$@"
`;
}

/** Edits the config.json in `bundle`. A variable that the Dockerfile or its base image sets keeps its value. */
export async function addPrivateCas(bundle: string, caDirectory: string): Promise<void> {
  const [file, source] = [join(bundle, 'config.json'), join(bundle, 'cas')];
  const config = JSON.parse(await readFile(file, 'utf8')) as ContainerConfig;
  const root = resolve(bundle, config.root.path);
  const ofImage = usualCaFiles.map((path) => readImageFile(root, path)).find(Boolean);
  // An image without a bundle gets the public CAs too, because the variables replace a program's own list.
  const ofNode = await readFile(join(caDirectory, ofImage ? privateCasFile : trustedCasFile), 'utf8');
  await mkdir(source);
  await writeFile(join(source, 'bundle.pem'), ofNode + (ofImage ?? ''));
  await writeFile(join(source, 'apt.conf'), `Acquire::https::CAInfo "${bundleFile}";\n`);
  config.mounts.push({ type: 'bind', source, destination: place, options: ['bind'] });
  const { env } = config.process;
  for (const [name, value] of Object.entries(variables))
    if (!env.some((entry) => entry.startsWith(`${name}=`))) env.push(`${name}=${value}`);
  await writeFile(file, ociJson(config));
}
