/** Lists the programs that the release archive brings, and the packages that they come from (design 0113). */
import { cniPlugins } from '../nodeagent/network/cni-plugins.ts';

/**
 * `glibc` is the newest C library that a file of the archive may need. RHEL 9 and Amazon Linux 2023 have 2.34. For
 * arm64, the container runtime comes from Debian 13 and 14, whose programs need a later one.
 */
export const platforms = {
  x64: { debian: 'amd64', conda: 'linux-64', triplet: 'x86_64-linux-gnu', glibc: '2.34' },
  arm64: { debian: 'arm64', conda: 'linux-aarch64', triplet: 'aarch64-linux-gnu', glibc: '2.39' },
} as const;

export type Platform = keyof typeof platforms;

/**
 * conda-forge; Debian 12, 13 or 14; or the program's own project. A program gets its shared libraries from its own
 * source, or from Debian 12 if it is an upstream build.
 */
export type Source = 'conda-forge' | 'bookworm' | 'trixie' | 'forky' | 'upstream';

export interface Engine {
  source: Source;
  /** The package's name. One of conda-forge can have a version constraint, as in `nodejs=26`. */
  package: string;
  /** Maps a path in dist/engines (see lib/engines.ts) to the path of a file or a directory in the package. */
  files: Record<string, string>;
  /** Functions that the program imports but never calls, and that a system's library may lack. */
  unusedImports?: string[];
}

export const packageNameOf = ({ package: spec }: Engine): string => spec.replace(/=.*/, '');

/** Describes a package whose `paths` all go into the directory `target`. */
function engine(source: Source, name: string, [target, ...paths]: readonly string[]): Engine {
  const files = paths.map((path) => [`${target}/${path.split('/').at(-1)}`, path]);
  return { source, package: name, files: Object.fromEntries(files) };
}

/** conda-forge has the newest versions, and they run on old systems. */
const currentPrograms: Record<Platform, Engine[]> = {
  x64: [
    engine('conda-forge', 'nodejs=26', ['bin', 'bin/node']),
    // runc starts each container from a sealed copy of itself, which has no path, and so loads the system's libseccomp.
    // Debian 12's version lacks these functions. Check runc's source for calls to them before you allow a later version.
    {
      ...engine('conda-forge', 'runc=1.4', ['bin', 'bin/runc']),
      unusedImports: [
        'export_bpf_mem',
        'precompute',
        'transaction_commit',
        'transaction_reject',
        'transaction_start',
      ].map((name) => `seccomp_${name}`),
    },
    ...['conmon', 'buildah', 'skopeo', 'restic'].map((name) =>
      engine('conda-forge', name, ['bin', `bin/${name}`]),
    ),
    engine('conda-forge', 'kubernetes-helm=4', ['bin', 'bin/helm']),
    engine('conda-forge', 'kustomize', ['bin', 'bin/kustomize']),
    engine('conda-forge', 'go-sops', ['bin', 'bin/sops']),
    engine('conda-forge', 'cni-plugins', ['cni', ...cniPlugins.map((name) => `lib/cni/${name}`)]),
    engine('conda-forge', 'openssh', ['fallback', 'bin/ssh']),
    // Debian's programs use these too, because Debian 12's own copies need glibc 2.36.
    engine('conda-forge', 'libgcc', ['lib', 'lib/libgcc_s.so.1']),
    engine('conda-forge', 'libstdcxx', ['lib', 'lib/libstdc++.so.6']),
    engine('conda-forge', 'libxcrypt1', ['lib', 'lib/libcrypt.so.1']),
  ],
  arm64: [
    // Debian's Node.js cannot be moved to another directory, and Debian has no Helm or sops.
    engine('upstream', 'node', ['bin', 'bin/node']),
    engine('upstream', 'helm', ['bin', 'helm']),
    engine('upstream', 'sops', ['bin', 'sops']),
    ...['conmon', 'buildah', 'skopeo', 'restic', 'kustomize'].map((name) =>
      engine('trixie', name, ['bin', `usr/bin/${name}`]),
    ),
    // Debian 13's runc lacks the fixes for three container escapes.
    engine('forky', 'runc', ['bin', 'usr/bin/runc']),
    engine('trixie', 'containernetworking-plugins', [
      'cni',
      ...cniPlugins.map((name) => `usr/lib/cni/${name}`),
    ]),
    engine('bookworm', 'openssh-client', ['fallback', 'usr/bin/ssh']),
  ],
};

export function enginesOf(platform: Platform): Engine[] {
  const xtables = `usr/lib/${platforms[platform].triplet}/xtables`;
  return [
    ...currentPrograms[platform],
    // conda-forge's etcd is older than that of any supported system, and could not open their data.
    // Debian 13's lacks fixes for data corruption.
    engine('forky', 'etcd-server', ['bin', 'usr/bin/etcd']),
    engine('bookworm', 'haproxy', ['bin', 'usr/sbin/haproxy']),
    engine('bookworm', 'docker-registry', ['bin', 'usr/bin/docker-registry']),
    // buildah refuses to work without netavark, although Gantry's builds use no network that needs it.
    engine('bookworm', 'netavark', ['bin', 'usr/lib/podman/netavark']),
    engine('bookworm', 'umoci', ['bin', 'usr/bin/umoci']),
    engine('bookworm', 'slirp4netns', ['bin', 'usr/bin/slirp4netns']),
    // Debian 12's build has no timeouts in wget.
    engine('trixie', 'busybox-static', ['bin', 'usr/bin/busybox']),
    // Debian 12's version needs twice the CPU time for the same traffic.
    engine('trixie', 'wireguard-go', ['bin', 'usr/bin/wireguard-go']),
    engine('bookworm', 'wireguard-tools', ['fallback', 'usr/bin/wg']),
    engine('bookworm', 'cgroup-tools', ['fallback', 'usr/bin/cgcreate']),
    engine('bookworm', 'conntrack', ['fallback', 'usr/sbin/conntrack']),
    // This is the part of git that fetches and checks out. `ownFiles` has the script that starts it.
    engine('bookworm', 'git', [
      'lib/git-core',
      ...[
        'git',
        'git-remote-http',
        'git-submodule',
        'git-sh-setup',
        'git-sh-i18n',
        'git-sh-i18n--envsubst',
      ].map((name) => `usr/lib/git-core/${name}`),
    ]),
    engine('bookworm', 'iproute2', ['fallback', 'bin/ip', 'sbin/tc']),
    engine('bookworm', 'nftables', ['fallback', 'usr/sbin/nft']),
    engine('bookworm', 'procps', ['fallback', 'sbin/sysctl']),
    engine('bookworm', 'rclone', ['fallback', 'usr/bin/rclone']),
    engine('bookworm', 'rsync', ['fallback', 'usr/bin/rsync']),
    engine('bookworm', 'socat', ['fallback', 'usr/bin/socat']),
    engine('bookworm', 'xfsprogs', ['fallback', 'sbin/mkfs.xfs', 'usr/sbin/xfs_growfs', 'usr/sbin/xfs_io']),
    engine('bookworm', 'xz-utils', ['fallback', 'usr/bin/xz']),
    engine('bookworm', 'zstd', ['fallback', 'usr/bin/zstd']),
    {
      source: 'bookworm',
      package: 'iptables',
      files: { 'fallback/xtables-nft-multi': 'usr/sbin/xtables-nft-multi', 'lib/xtables': xtables },
    },
  ];
}

/** iptables is one program with several names, and needs a variable to find its extensions. */
const iptablesScript = `#!/bin/sh
XTABLES_LIBDIR="\${0%/*}/../lib/xtables" exec "\${0%/*}/xtables-nft-multi" "\${0##*/}" "$@"
`;

/** Debian's git looks for its helpers, its templates and the machine's CAs where Debian has them. */
const gitScript = `#!/bin/sh
export GIT_EXEC_PATH="\${0%/*}/../lib/git-core" GIT_TEMPLATE_DIR="\${GIT_TEMPLATE_DIR-}"
[ -e /etc/ssl/certs/ca-certificates.crt ] || export GIT_SSL_CAINFO="\${GIT_SSL_CAINFO:-/etc/pki/tls/certs/ca-bundle.crt}"
exec "$GIT_EXEC_PATH/git" "$@"
`;

/** The files in dist/engines that no package has. */
export const ownFiles: Record<string, string> = {
  // This is also the policy that the distributions install. Gantry's own ImagePolicy checks signatures.
  'policy.json': '{ "default": [{ "type": "insecureAcceptAnything" }] }\n',
  'fallback/git': gitScript,
  'lib/git-core/git-remote-https': `#!/bin/sh\nexec "\${0%s}" "$@"\n`,
  'lib/git-core/git-upload-pack': `#!/bin/sh\nexec "\${0%/*}/git" upload-pack "$@"\n`,
  ...Object.fromEntries(
    ['iptables', 'ip6tables'].flatMap((family) =>
      ['', '-save', '-restore'].map((verb) => [`fallback/${family}${verb}`, iptablesScript]),
    ),
  ),
};
