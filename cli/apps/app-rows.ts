/** Defines the `gantry app …` commands. Each is a row in the CLI's command table. */
import type { CommandRow } from '../command.ts';
import { allNamespaces, type CommandFlag } from '../command-flags.ts';

const timeout: CommandFlag = {
  flags: '--timeout <duration>',
  description: 'maximum time to wait (default: no limit)',
};
const waitFlags: readonly CommandFlag[] = [
  { flags: '--no-wait', description: 'do not wait for the result' },
  timeout,
];

export const appRows: readonly CommandRow[] = [
  {
    name: 'app catalog',
    arguments: '[template]',
    summary: 'list the templates of applications, or the parameters of one',
    load: async () => (await import('./show-catalog.ts')).showCatalog,
  },
  {
    name: 'app create',
    arguments: '<name>',
    summary: 'deploy each commit of a Git repository, or a template of the catalog',
    examples: [
      '  gantry app create db --template postgresql --set size=20Gi',
      '  gantry app create shop --git https://git.example.com/team/shop.git --path compose.yaml',
      '  gantry app create shop --git git@git.example.com:team/shop.git --secret deploy-key --path chart --set replicas=3',
    ].join('\n'),
    flags: [
      { flags: '--template <name>', description: 'template of the catalog, instead of a repository' },
      { flags: '--git <url>', description: 'URL of the repository' },
      {
        flags: '--ref <name>',
        description: "branch or tag to follow (default: the repository's default branch)",
      },
      {
        flags: '--path <path>',
        description:
          'Compose file, manifests, Kustomization or Helm chart (default: the root); repeat it for override files and values files',
        repeatable: true,
      },
      {
        flags: '--set <name=value>',
        description:
          'parameter of the template, variable of the Compose files, or value of the chart; may be repeated',
        repeatable: true,
      },
      { flags: '--secret <name>', description: 'Secret with the credentials for the repository' },
      {
        flags: '--interval <duration>',
        description: 'time between two checks for a new commit (default: 30s)',
      },
      {
        flags: '--previews <pattern>',
        description: "give each matching branch a preview, such as 'feature/*'; may be repeated",
        repeatable: true,
      },
      {
        flags: '--preview-set <name=value>',
        description: 'like --set, for the previews, which get no value of --set; may be repeated',
        repeatable: true,
      },
      { flags: '--revert-drift', description: 'revert changes that others make to the objects' },
      {
        flags: '--service-account <name>',
        description: 'service account of the deployer (default: deployer)',
      },
      ...waitFlags,
    ],
    load: async () => (await import('./change-apps.ts')).createApp,
  },
  {
    name: 'app list',
    summary: 'list the applications and their previews, with their commit, health and URLs',
    flags: [allNamespaces],
    isDefault: true,
    load: async () => (await import('./show-apps.ts')).listApps,
  },
  {
    name: 'app sync',
    arguments: '<name>',
    summary: 'deploy the newest commit or template now, even if it has failed before, and revert drift',
    flags: [
      {
        flags: '--set <name=value>',
        description: 'new value for a parameter of the template; may be repeated',
        repeatable: true,
      },
      ...waitFlags,
    ],
    load: async () => (await import('./change-apps.ts')).syncApp,
  },
  {
    name: 'app history',
    arguments: '<name>',
    summary: 'list the releases of an application, and why any of them failed',
    load: async () => (await import('./show-apps.ts')).appHistory,
  },
  {
    name: 'app rollback',
    arguments: '<name> [release]',
    summary: 'return to the previous release, or to the given one, until the next commit',
    flags: waitFlags,
    load: async () => (await import('./change-apps.ts')).rollBackApp,
  },
  {
    name: 'app delete',
    arguments: '<name>',
    summary: 'delete an application with its objects and previews, but keep its volumes',
    flags: [
      {
        flags: '--delete-volumes',
        description: 'also delete the volumes and passwords of an application from a template',
      },
      timeout,
    ],
    load: async () => (await import('./change-apps.ts')).deleteApp,
  },
  {
    name: 'app key',
    summary: "print the namespace's public age key, to which the secrets in a repository are encrypted",
    examples: '  age -r "$(gantry app key)" -o db.env.age db.env',
    flags: [{ flags: '--previews', description: 'print the key of the previews instead' }],
    load: async () => (await import('./show-apps.ts')).appKey,
  },
];
