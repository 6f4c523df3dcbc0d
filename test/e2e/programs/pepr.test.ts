// @module-tag release
/**
 * Runs Pepr, a JavaScript framework for controllers. `pepr deploy` installs a module with server-side apply: admission
 * webhooks, a watcher, and a custom resource that holds the module's state.
 */
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs } from '../../kit/prerequisites.ts';
import { tool } from './installed.ts';
import { IsolatedCluster } from './isolated-cluster.ts';

const packages = tool('pepr/node_modules', 'release');

/** Gives each account, which is a ConfigMap, a Secret. Refuses Pods that have no owner. */
const source = `import { a, Capability, K8s, kind, PeprModule } from 'pepr';
import settings from './package.json';

const accounts = new Capability({ name: 'accounts', description: 'Accounts', namespaces: ['shop'] });
const { When, Store } = accounts;
When(a.Pod).IsCreated().Mutate((pod) => { pod.SetLabel('checked', 'yes'); });
When(a.Pod).IsCreated().Validate((pod) => (pod.HasLabel('owner') ? pod.Approve() : pod.Deny('name an owner')));
When(a.ConfigMap).IsCreatedOrUpdated().WithLabel('account')
  .Reconcile(async ({ metadata: { name, namespace, deletionTimestamp }, data }) => {
    if (!deletionTimestamp) await K8s(kind.Secret).Apply({ metadata: { name, namespace }, stringData: data });
  })
  .Finalize(async ({ metadata: { name, namespace } }) => {
    await K8s(kind.Secret).InNamespace(namespace).Delete(name);
    await Store.setItemAndWait('closed', name);
  });
new PeprModule(settings, [accounts]);
`;

const files = {
  'pepr.ts': source,
  'package.json': JSON.stringify({
    name: 'accounts',
    version: '1.0.0',
    description: 'Accounts',
    pepr: { uuid: 'accounts', onError: 'reject', alwaysIgnore: { namespaces: [] }, includedFiles: [] },
  }),
  'tsconfig.json': JSON.stringify({
    compilerOptions: { module: 'preserve', target: 'es2022', noEmit: true, skipLibCheck: true },
    files: ['pepr.ts'],
  }),
  'eslint.config.mjs': "export default [{ files: ['*.ts'] }];",
};

describe('Pepr', { ...needs(packages), timeout: 400_000 }, () => {
  const cluster = new IsolatedCluster('pepr', () => ['--nodes', '1']);
  const inShop = (...args: string[]) => cluster.kubectl('-n', 'shop', ...args);

  /** Creates a directory from which Node.js finds Pepr. The controller writes its module into that of the image. */
  function directoryWithPackages(name: string): string {
    const directory = join(cluster.home, name);
    mkdirSync(directory);
    chmodSync(directory, 0o777);
    symlinkSync(packages.path, join(directory, 'node_modules'));
    return directory;
  }

  it('deploys a module whose webhooks change and refuse Pods', async () => {
    await cluster.loadImage('pepr:test', {
      paths: [process.execPath, packages.path],
      exclude: [
        '*.map',
        '*.ts',
        '*.md',
        '.bin',
        'typescript',
        '*eslint*',
        '*esbuild',
        'prettier',
        '*ts-morph',
      ],
      moved: { app: directoryWithPackages('app') },
      config: { Env: ['PATH=/bin'], Entrypoint: [process.execPath], WorkingDir: '/app' },
    });
    const cwd = directoryWithPackages('module');
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
    await cluster.kubectl('create', 'namespace', 'shop');
    const deploy = [join(packages.path, '.bin/pepr'), 'deploy', '--yes', '--image=pepr:test'];
    const env = { npm_config_update_notifier: 'false' };
    expect(await cluster.run(deploy, { cwd, env })).toContain('Module deployed successfully');

    const run = (...flags: string[]) => inShop('run', 'once', '--image=busybox', '--restart=Never', ...flags);
    await eventuallyPasses(() => expect(run()).rejects.toThrow(/denied the request: name an owner/));
    await run('--labels=owner=alice');
    expect(await cluster.field('.metadata.labels.checked', '-n', 'shop', 'pod/once')).toBe('yes');
  });

  it('reconciles and finalizes an object, and saves its state in a custom resource', async () => {
    const untilPasswordIs = (text: string) =>
      eventuallyPasses(async () =>
        expect(atob(await cluster.field('.data.password', '-n', 'shop', 'secret/alice'))).toBe(text),
      );
    await inShop('create', 'configmap', 'alice', '--from-literal=password=first');
    await inShop('label', 'configmap/alice', 'account=yes');
    await untilPasswordIs('first');
    await inShop('patch', 'configmap/alice', '-p', JSON.stringify({ data: { password: 'second' } }));
    await untilPasswordIs('second');

    await inShop('delete', 'configmap/alice', '--timeout=180s');
    expect(await inShop('get', 'secret/alice', '--ignore-not-found')).toBe('');
    const state = await cluster.field('.data', '-n', 'pepr-system', 'peprstore/pepr-accounts-store');
    expect(JSON.parse(state)).toMatchObject({ 'accounts-v2-closed': 'alice' });
  });
});
