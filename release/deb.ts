/** Builds the Debian package, which installs the files of the archive in /usr/lib/gantry. */
import { mkdir, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { type EnginesManifest, enginePath } from '../lib/engines.ts';

/** The cluster runs from its own copy of the build (cluster/install/own-release.ts), so no script touches it. */
const scripts = {
  postinst: `#!/bin/sh
if [ "$1" = configure ] && [ -n "$2" ] && [ -f /etc/gantry/machine.json ]; then
  echo "The gantry command is upgraded. To upgrade the cluster, run 'gantry upgrade'."
fi
`,
  prerm: `#!/bin/sh
rm -rf /usr/lib/gantry/.code-cache
if [ "$1" = remove ] && [ -f /etc/gantry/machine.json ]; then
  echo "This machine stays in its cluster, and keeps its data. To take it out, install gantry again and run 'gantry leave'."
fi
`,
};

export interface DebRequest {
  /** The contents of the archive. They are moved into the package. */
  tree: string;
  manifest: EnginesManifest;
  version: string;
  /** The time of all files, in seconds since 1970. */
  time: string;
  file: string;
}

export async function buildDeb({ tree, manifest, version, time, file }: DebRequest): Promise<void> {
  const root = `${tree}.deb`;
  const at = (path: string): string => join(root, path);
  for (const directory of ['DEBIAN', 'usr/bin', 'usr/lib']) await mkdir(at(directory), { recursive: true });
  await rename(tree, at('usr/lib/gantry'));
  await rename(at('usr/lib/gantry/share'), at('usr/share'));
  await rename(at('usr/share/zsh/site-functions'), at('usr/share/zsh/vendor-completions'));
  await rm(at('usr/lib/gantry/install.sh'));
  await symlink('../lib/gantry/bin/gantry', at('usr/bin/gantry'));
  await execa('gzip', ['-9n', ...(await readdir(at('usr/share/man/man1')))], {
    cwd: at('usr/share/man/man1'),
  });
  await mkdir(at('usr/share/doc/gantry'), { recursive: true });
  await rename(at('usr/lib/gantry/LICENSE'), at('usr/share/doc/gantry/copyright'));
  for (const name of ['licenses', 'sbom.cdx.json', 'manifests'])
    await rename(at(`usr/lib/gantry/${name}`), at(`usr/share/doc/gantry/${name}`));

  const { stdout: sizes } = await execa('find', [at('usr'), '-type', 'f', '-printf', '%s\n']);
  const nodejs = enginePath(at('usr/lib/gantry/dist/engines'), 'node') ? '' : ', nodejs (>= 20.19)';
  const control = {
    Package: 'gantry',
    Version: version,
    Architecture: manifest.architecture,
    Maintainer: 'The Gantry project',
    'Installed-Size': sizes.split('\n').reduce((sum, size) => sum + Math.ceil(Number(size) / 1024), 0),
    Depends: `libc6 (>= ${manifest.glibc}), libseccomp2, mount${nodejs}`,
    // A local cluster without root needs newuidmap, which is setuid and so cannot be one of the engines.
    Recommends: 'ca-certificates, uidmap',
    Section: 'admin',
    Priority: 'optional',
    Description: `cluster manager with a Kubernetes-compatible API
 Gantry runs services, databases and batch jobs on a cluster of machines.
 This package starts nothing; run 'gantry server' or 'gantry join'.`,
  };
  await writeFile(
    at('DEBIAN/control'),
    Object.entries(control)
      .map(([name, value]) => `${name}: ${value}\n`)
      .join(''),
  );
  for (const [name, text] of Object.entries(scripts))
    await writeFile(at(`DEBIAN/${name}`), text, { mode: 0o755 });
  await execa('find', [root, '-exec', 'touch', '--no-dereference', `--date=@${time}`, '{}', '+']);
  await execa('dpkg-deb', ['--root-owner-group', '-Zzstd', '-z6', '--build', root, file], {
    env: { SOURCE_DATE_EPOCH: time },
  });
}
