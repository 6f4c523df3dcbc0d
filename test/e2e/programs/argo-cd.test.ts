// @module-tag release
/**
 * Runs Argo CD's application controller, which lists and watches every kind that the API server serves, compares
 * objects with their manifests, and derives their health from their status.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { newestKubectl } from '../local-cluster.ts';
import { tool } from './installed.ts';
import { IsolatedCluster } from './isolated-cluster.ts';

const argocd = tool('argocd/bin/argocd', 'release');
const redis = tool('argocd/bin/redis-server', 'release');
const shop = readFileSync(join(import.meta.dirname, 'argo-cd-shop.yaml'), 'utf8');

const apiVersion = 'argoproj.io/v1alpha1';
const project = {
  apiVersion,
  kind: 'AppProject',
  metadata: { name: 'default' },
  spec: {
    sourceRepos: ['*'],
    destinations: [{ server: '*', namespace: '*' }],
    clusterResourceWhitelist: [{ group: '*', kind: '*' }],
  },
};

/** The same manifests are deployed twice, each time to the namespace with the application's name. */
const syncOptions = { client: [], server: ['ServerSideApply=true'] };
const names = Object.keys(syncOptions);
const applications = Object.entries(syncOptions).map(([name, options]) => ({
  apiVersion,
  kind: 'Application',
  metadata: { name, finalizers: ['resources-finalizer.argocd.argoproj.io'] },
  spec: {
    project: 'default',
    source: { repoURL: 'git://argocd-repo-server/shop', path: '.', targetRevision: 'main' },
    destination: { server: 'https://kubernetes.default.svc', namespace: name },
    syncPolicy: {
      automated: { prune: true, selfHeal: true },
      syncOptions: ['CreateNamespace=true', ...options],
    },
  },
}));

describe('Argo CD', needs(argocd, redis, program('git')), () => {
  const cluster = new IsolatedCluster('argocd', () => ['--nodes', '1']);
  const kubectlWith = (input: string, ...args: string[]) =>
    cluster.run([newestKubectl(), ...args], { input });

  /** Commits the manifests, and returns the revision. */
  function commit(manifests: string): Promise<string> {
    const script = `cd /tmp/shop; cat >shop.yaml; git add .
git -c user.name=test -c user.email=test@example.com commit -qm change; git rev-parse HEAD`;
    const container = ['deployment/argocd-repo-server', '-c', 'git'];
    return kubectlWith(manifests, 'exec', '-i', ...container, '--', 'sh', '-ec', script);
  }

  async function expectDeployed(revision: string, page: string): Promise<void> {
    for (const name of names) {
      await eventuallyPasses(async () => {
        const { status } = JSON.parse(
          await cluster.kubectl('get', 'applications.argoproj.io', name, '-o', 'json'),
        );
        expect(status.conditions).toBeUndefined();
        expect(status.operationState.message).toContain('successfully synced');
        expect(status.sync).toMatchObject({ status: 'Synced', revision });
        expect(status.health.status).toBe('Healthy');
      });
      const address = await cluster.field('.spec.clusterIP', 'service/web', '-n', name);
      await eventuallyPasses(async () => expect(await cluster.curl(`http://${address}`)).toBe(page));
    }
  }

  it('deploys from Git with client-side and with server-side apply', async () => {
    await cluster.loadImage('argocd:test', {
      paths: [argocd.path, redis.path, '/usr/bin/git', '/usr/lib/git-core/git-daemon'],
      files: { 'etc/passwd': 'root:x:0:0::/tmp:/bin/sh\n' },
      config: {
        // As in the official image, gRPC looks up no TXT records. Here each lookup would time out.
        Env: [
          `PATH=${join(argocd.path, '..')}:/usr/bin:/bin`,
          'ARGOCD_GPG_ENABLED=false',
          'GRPC_ENABLE_TXT_SERVICE_CONFIG=false',
        ],
        Cmd: ['argocd'],
      },
    });
    await cluster.kubectl('apply', '-f', join(import.meta.dirname, 'argo-cd.yaml'));
    await cluster.kubectl('rollout', 'status', 'deployments,statefulsets', '--timeout=120s');
    const revision = await commit(shop);
    const list = { apiVersion: 'v1', kind: 'List', items: [project, ...applications] };
    await kubectlWith(JSON.stringify(list), 'apply', '-f', '-');
    await expectDeployed(revision, 'version-1');
  });

  it('rolls out a new commit, and prunes what it removed', async () => {
    const kept = shop.slice(0, shop.lastIndexOf('---'));
    const revision = await commit(kept.replace('version-1', 'version-2'));
    await cluster.kubectl(
      'annotate',
      'applications.argoproj.io',
      '--all',
      'argocd.argoproj.io/refresh=normal',
    );
    await expectDeployed(revision, 'version-2');
    expect(await cluster.kubectl('get', 'configmaps', '-A')).not.toContain('obsolete');
  });

  it('reverts a manual change', async () => {
    for (const name of names) await cluster.kubectl('scale', 'deployment/web', '--replicas=0', '-n', name);
    for (const name of names)
      await eventuallyPasses(async () =>
        expect(await cluster.field('.spec.replicas', 'deployment/web', '-n', name)).toBe('1'),
      );
  });

  it('deletes the objects of a deleted application', async () => {
    await cluster.kubectl('delete', 'applications.argoproj.io', '--all', '--timeout=120s');
    for (const name of names)
      await eventuallyPasses(async () =>
        expect(await cluster.kubectl('get', 'all,pvc', '-n', name)).toBe(''),
      );
  });
});
