/**
 * Defines the names, arguments and flags of the commands for backups, encryption keys, certificates and
 * login.
 */
import type { CommandRow } from './command.ts';
import { directoryFlags } from './local-cluster-rows.ts';

const providerFlags = [
  { flags: '--issuer-url <url>', description: 'URL of the OpenID Connect provider' },
  { flags: '--client-id <id>', description: 'client ID registered with the OpenID Connect provider' },
  {
    flags: '--ca-data <base64>',
    description: 'base64-encoded CA certificate of the OpenID Connect provider, if it uses a private CA',
  },
];

const rotationFlags = [
  {
    flags: '--timeout <duration>',
    description: 'maximum time to wait for the machines to complete each rotation step',
    default: '5m',
  },
  {
    flags: '--skip <machine>',
    description:
      'do not wait for this machine (name or address) to complete the rotation steps; may be repeated',
    repeatable: true,
  },
];

export const administrationRows: readonly CommandRow[] = [
  {
    name: 'backup',
    arguments: '<file>',
    summary: "back up a running cluster's state to a file",
    flags: [
      {
        flags: '--keep <count>',
        description:
          'treat <file> as a directory: write a timestamped backup there and keep only the newest <count> backups',
      },
      {
        flags: '--volumes',
        description:
          "first back up the data of every claim to its backup target (see 'gantry volume backup-target')",
      },
    ],
    examples: '  gantry backup today.backup\n  gantry backup --keep 7 /var/backups/gantry      # from cron',
    load: async () => (await import('./backup/backup.ts')).backup,
  },
  {
    name: 'restore',
    arguments: '<file>',
    summary:
      'preview a restore of the cluster, or with --namespace of one namespace; add --yes to perform it',
    flags: [
      {
        flags: '--yes',
        description: 'perform the restore; without this flag, the command only shows a preview',
      },
      {
        flags: '--without-secrets',
        description: 'skip Secrets, for example if their encryption key is lost',
      },
    ],
    examples:
      '  gantry restore today.backup\n  gantry restore today.backup --yes\n  gantry restore today.backup --namespace shop --yes',
    load: async () => (await import('./backup/restore.ts')).restore,
  },
  {
    name: 'key list',
    summary: 'list the Secret encryption keys and how many Secrets use each',
    load: async () => (await import('./commands/secret-keys.ts')).listKeys,
  },
  {
    name: 'key rotate',
    summary: 'create a new encryption key and re-encrypt existing Secrets in the background',
    load: async () => (await import('./commands/secret-keys.ts')).rotateKeys,
  },
  {
    name: 'key save',
    arguments: '<file>',
    summary: 'export the encryption keys to a new file; store it separately from backups',
    load: async () => (await import('./commands/secret-keys.ts')).saveKeys,
  },
  {
    name: 'key add',
    arguments: '<file>',
    summary: 'import saved encryption keys, to restore a backup or recover lost keys',
    load: async () => (await import('./commands/secret-keys.ts')).addKeys,
  },
  {
    name: 'certificate root',
    summary:
      "print the root certificate of the cluster's ingress CA; install it in browsers and other clients so that they trust the HTTPS hosts of Ingresses",
    examples: '  gantry certificate root > root.crt\n  curl --cacert root.crt https://shop.example/',
    load: async () => (await import('./commands/certificate.ts')).root,
  },
  {
    name: 'certificate revoke',
    arguments: '[file...]',
    summary:
      "revoke the client certificate in a kubeconfig or certificate file, or all of a user's certificates",
    flags: [
      {
        flags: '--user <name>',
        description:
          'revoke all certificates issued so far to the named user; repeat the flag for more users',
        repeatable: true,
      },
      {
        flags: '--force',
        description:
          'revoke the certificate even if it is the one that this command authenticates with, or belongs to a cluster component',
      },
    ],
    examples: '  gantry certificate revoke anna.kubeconfig\n  gantry certificate revoke --user anna',
    load: async () => (await import('./commands/revoke.ts')).revoke,
  },
  {
    name: 'certificate revoked',
    summary: 'list the revoked client certificates',
    load: async () => (await import('./commands/revoke.ts')).listRevoked,
  },
  {
    name: 'certificate renew-admin',
    requires: 'Linux or macOS',
    summary: 'issue a new administrator certificate, signed by the CA of this server or local cluster',
    flags: directoryFlags,
    load: async () => (await import('./commands/certificate.ts')).renewAdmin,
  },
  {
    name: 'certificate rotate-ca',
    summary: 'replace the cluster CA and the certificates of all machines while tasks keep running',
    flags: [
      { flags: '--finish', description: 'complete the rotation: stop trusting the previous CA' },
      { flags: '--restart', description: 'start over with a new CA instead of resuming the rotation' },
      ...rotationFlags,
    ],
    examples: '  gantry certificate rotate-ca\n  gantry certificate rotate-ca --finish',
    load: async () => (await import('./commands/certificate.ts')).rotateCa,
  },
  {
    name: 'certificate rotate-sa-key',
    summary: 'replace the keys that sign service account tokens, and issue new tokens to running tasks',
    flags: [
      {
        flags: '--grace <duration>',
        description:
          'how long to keep accepting the old service account tokens after the new ones are issued',
        default: '2m',
      },
      ...rotationFlags,
    ],
    load: async () => (await import('./commands/certificate.ts')).rotateSaKey,
  },
  {
    name: 'kubeconfig',
    arguments: '[user]',
    summary:
      'print a kubeconfig with a client certificate for a user; if no user is given, print one without credentials, for use with gantry login',
    flags: [
      {
        flags: '--group <name>',
        description: 'group that the user belongs to, for role bindings; may be repeated',
        repeatable: true,
      },
      { flags: '--expires <duration>', description: 'how long the certificate is valid', default: '30d' },
    ],
    examples: `  gantry kubeconfig anna --group team-a > anna.kubeconfig
  kubectl create rolebinding team-a --clusterrole=edit --group=team-a -n team-a
  gantry kubeconfig > team.kubeconfig`,
    load: async () => (await import('./login/kubeconfig.ts')).kubeconfig,
  },
  {
    name: 'login',
    summary:
      "log in with the cluster's OpenID Connect provider; gantry, kubectl and other clients that use the same kubeconfig share the login",
    flags: [
      {
        flags: '--device',
        description: 'log in by entering a code on another device, for machines without a browser',
      },
      ...providerFlags,
      {
        flags: '--client-secret <secret>',
        description:
          'client secret, if the provider requires one; saved with the tokens for later logins (default: $GANTRY_OIDC_CLIENT_SECRET)',
      },
      {
        flags: '--redirect-url <url>',
        description:
          "loopback URL that is registered with the provider, such as http://localhost:8000/callback; without a port, any free port is used (default: the cluster's setting, or http://127.0.0.1/callback)",
      },
      {
        flags: '--scopes <names>',
        description:
          "comma-separated scopes to request besides openid (default: the cluster's setting, or those of email, profile, groups and offline_access that the provider advertises)",
      },
      {
        flags: '--auth-parameters <query>',
        description:
          'additional parameters of the authorization request as a URL query, such as prompt=consent',
      },
    ],
    examples:
      '  gantry login\n  gantry login --device\n  gantry login --redirect-url http://localhost:8000/callback --scopes email,offline_access',
    load: async () => (await import('./login/login.ts')).login,
  },
  {
    name: 'credential',
    summary:
      "print the token from the last 'gantry login', refreshing it if needed; kubectl runs this command as an exec credential plugin",
    flags: providerFlags,
    load: async () => (await import('./login/login.ts')).credential,
  },
];
