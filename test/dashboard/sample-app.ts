/** The application that the dashboard's browser tests and screenshots show, and the pages on which it appears. */
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import type { LocalCluster } from '../e2e/local-cluster.ts';
import { claim, list, object } from '../operations/apps/app-objects.ts';

export async function deploySampleApp(cluster: LocalCluster): Promise<void> {
  await cluster.succeed('apply', '-f', join(import.meta.dirname, 'sample-app.yaml'));
  await cluster.succeed(
    'wait',
    'job/api',
    'job/db',
    'deployment/web',
    '--for=condition=Available',
    '--timeout=110s',
  );
}

/** Deploys an Application in two releases, of which the second changes a setting and no longer has a claim. */
export async function deployBlog(cluster: LocalCluster): Promise<void> {
  const containers = [{ name: 'main', command: ['sleep', '1d'] }];
  const nodeSelector = { 'kubernetes.io/hostname': 'n1' };
  const template = { spec: { nodeSelector, terminationGracePeriodSeconds: 1, containers } };
  const backend = { service: { name: 'web', port: { number: 80 } } };
  const rules = [{ host: 'blog.test', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }];
  const common = [
    object('gantry.dev/v1', 'Job', 'blog', { spec: { type: 'Service', template } }),
    object('networking.k8s.io/v1', 'Ingress', 'blog', { spec: { rules } }),
  ];
  const theme = (name: string) => object('v1', 'ConfigMap', 'blog', { data: { theme: name } });
  for (const items of [[theme('light'), claim('drafts')], [theme('dark')]])
    await cluster.gantry(['apply', '-f', '-', '--project-name=blog', '--prune'], {
      input: JSON.stringify(list(...common, ...items)),
      reject: true,
    });
}

/** Makes the API crash, and adds a job that fits on no node. */
export async function breakSampleApp(cluster: LocalCluster): Promise<void> {
  const patch = {
    spec: {
      update: { maxSurge: 0, maxUnavailable: 1 },
      template: { spec: { containers: [{ name: 'main', env: [{ name: 'DB_HOST', value: 'postgres' }] }] } },
    },
  };
  await cluster.succeed('patch', 'job/api', '--type', 'strategic', '-p', JSON.stringify(patch));
  const containers = [{ name: 'main', command: ['true'], resources: { requests: { cpu: '1000' } } }];
  const job = {
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: { name: 'search' },
    spec: { type: 'Service', template: { spec: { containers } } },
  };
  await cluster.gantry(['apply', '-f', '-'], { input: JSON.stringify(job), reject: true });
}

/** The address of each type of page, after `#/`. */
export const samplePages = {
  overview: '',
  applications: 'applications',
  application: 'applications/default/blog',
  catalog: 'catalog',
  'catalog-form': 'catalog?template=valkey',
  'git-form': 'catalog?from=git',
  workloads: 'workloads',
  job: 'jobs/default/api',
  logs: 'jobs/default/api?tab=logs',
  events: 'jobs/default/api?tab=events',
  history: 'jobs/default/api?tab=history',
  editor: 'jobs/default/api?tab=edit',
  deployment: 'deployments.apps/default/web',
  tasks: 'tasks',
  task: 'tasks/default/db-0-0',
  'cron-jobs': 'schedules',
  'cron-job': 'cronjobs/default/dump',
  workflow: 'workflows/default/weekly',
  template: 'workflowtemplates/default/report',
  ingress: 'ingresses.networking.k8s.io/default/shop',
  services: 'services',
  service: 'services/default/api',
  volumes: 'persistentvolumeclaims',
  volume: 'persistentvolumeclaims/default/data',
  secret: 'secrets/default/db',
  nodes: 'nodes',
  node: 'nodes/n1',
  pool: 'nodepools/spare',
  queues: 'queues',
  queue: 'queues/analytics',
  activity: 'cluster',
  resources: 'resources',
} as const;

/** Goes to a page of an open dashboard, and waits until its data has arrived. */
export async function showPage(page: Page, address: string): Promise<void> {
  await page.evaluate(
    `location.hash = ${JSON.stringify(`#/${address}`)}; new Promise((done) => setTimeout(() => requestAnimationFrame(done)))`,
  );
  await page.locator('main:has(h1):not(:has([aria-busy]))').waitFor();
}
