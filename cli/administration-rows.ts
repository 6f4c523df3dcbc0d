/** Rows of the command table: the cluster's data as a file, and who gets in. */
import type { CommandRow } from './command.ts';
import { directoryFlags } from './local-cluster-rows.ts';

const providerFlags = [
  { flags: '--issuer-url <url>', description: 'the OpenID Connect provider' },
  { flags: '--client-id <id>', description: 'as what the provider knows this program' },
  { flags: '--ca-data <base64>', description: 'authority of the provider, if it is no public one' },
];

const rotationFlags = [
  {
    flags: '--timeout <duration>',
    description: 'how long to wait for the machines in each step',
    default: '5m',
  },
  {
    flags: '--skip <machine>',
    description: 'do not wait for the machine of this name or address; may be repeated',
    repeatable: true,
  },
];

export const administrationRows: readonly CommandRow[] = [
  {
    name: 'backup',
    arguments: '<file>',
    summary: 'write all that the cluster knows to one file, while it runs',
    flags: [
      {
        flags: '--keep <count>',
        description: 'the argument is a directory: write a file named after the time, and keep so many',
      },
    ],
    examples: '  gantry backup today.backup\n  gantry backup --keep 7 /var/backups/gantry      # from cron',
    load: async () => (await import('./commands/backup.ts')).backup,
  },
  {
    name: 'restore',
    arguments: '<file>',
    summary: 'show what going back to a backup would change, and with --yes do it',
    flags: [
      { flags: '--yes', description: 'put the backup back' },
      { flags: '--without-secrets', description: 'leave Secrets as they are if their key is lost' },
    ],
    examples: '  gantry restore today.backup\n  gantry restore today.backup --yes',
    load: async () => (await import('./commands/backup.ts')).restore,
  },
  {
    name: 'key list',
    summary: 'list the keys that Secrets are encrypted with, and how much each is needed for',
    load: async () => (await import('./commands/secret-keys.ts')).listKeys,
  },
  {
    name: 'key rotate',
    summary: 'encrypt Secrets with a new key, and those that there are in the background',
    load: async () => (await import('./commands/secret-keys.ts')).rotateKeys,
  },
  {
    name: 'key save',
    arguments: '<file>',
    summary: 'write the keys to a new file, to be kept apart from backups',
    load: async () => (await import('./commands/secret-keys.ts')).saveKeys,
  },
  {
    name: 'key add',
    arguments: '<file>',
    summary: 'take over saved keys: those of a backup, or lost ones',
    load: async () => (await import('./commands/secret-keys.ts')).addKeys,
  },
  {
    name: 'certificate root',
    summary:
      "print the certificate of the cluster's own authority for ways in, for browsers and other clients to trust",
    examples: '  gantry certificate root > root.crt\n  curl --cacert root.crt https://shop.example/',
    load: async () => (await import('./commands/certificate.ts')).root,
  },
  {
    name: 'certificate revoke',
    arguments: '[file...]',
    summary: 'revoke the client certificate in a kubeconfig or certificate file, or all those of a user',
    flags: [
      {
        flags: '--user <name>',
        description: 'revoke all certificates of this user that were issued until now; may be repeated',
        repeatable: true,
      },
      { flags: '--force', description: 'also the certificate that this command or a component uses' },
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
    summary: 'issue a new administrator certificate with the CA of this server or local cluster',
    flags: directoryFlags,
    load: async () => (await import('./commands/certificate.ts')).renewAdmin,
  },
  {
    name: 'certificate rotate-ca',
    summary: 'replace the cluster CA and the certificates of all machines while tasks keep running',
    flags: [
      { flags: '--finish', description: 'the last step: stop trusting the previous CA' },
      { flags: '--restart', description: 'begin again with another new CA instead of continuing' },
      ...rotationFlags,
    ],
    examples: '  gantry certificate rotate-ca\n  gantry certificate rotate-ca --finish',
    load: async () => (await import('./commands/certificate.ts')).rotateCa,
  },
  {
    name: 'certificate rotate-sa-key',
    summary: 'replace the keys that sign service account tokens, and the tokens of running tasks',
    flags: [
      {
        flags: '--grace <duration>',
        description: 'how long the old keys stay valid after the tokens are replaced',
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
      'print a kubeconfig for a person, with a certificate of their own; without a name, for gantry login',
    flags: [
      {
        flags: '--group <name>',
        description: 'a group the person is in, for role bindings; may be repeated',
        repeatable: true,
      },
      { flags: '--expires <duration>', description: 'how long it is good for', default: '30d' },
    ],
    examples: `  gantry kubeconfig anna --group team-a > anna.kubeconfig
  kubectl create rolebinding team-a --clusterrole=edit --group=team-a -n team-a
  gantry kubeconfig > team.kubeconfig`,
    load: async () => (await import('./login/kubeconfig.ts')).kubeconfig,
  },
  {
    name: 'login',
    summary: "log in with the cluster's OpenID Connect provider, for gantry, kubectl and all other clients",
    flags: [
      { flags: '--device', description: 'by a code that is entered on another device: here is no browser' },
      ...providerFlags,
    ],
    examples: '  gantry login\n  gantry login --device',
    load: async () => (await import('./login/login.ts')).login,
  },
  {
    name: 'credential',
    summary: 'print the token of the last login, renewed if need be; kubeconfigs run it',
    flags: providerFlags,
    load: async () => (await import('./login/login.ts')).credential,
  },
];
