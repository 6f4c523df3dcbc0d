/** The entries of the sidebar, and the lists that belong to each. */
import { cronTypes, workloadPageTypes } from '../../protocol/kinds.ts';

export interface Section {
  title: string;
  /** Maps the address of each of the section's pages to its tab title. The sidebar links to the first page. */
  pages: Readonly<Record<string, string>>;
  /** Other types whose objects belong to the section. */
  types?: readonly string[];
}

const single = (title: string, page: string, types: readonly string[] = []): Section => ({
  title,
  pages: { [page]: title },
  types,
});
const allResources = single('All resources', 'resources');

export const sectionGroups: Readonly<Record<string, readonly Section[]>> = {
  '': [single('Overview', '')],
  Run: [
    single('Applications', 'applications'),
    single('Catalog', 'catalog'),
    {
      title: 'Workloads',
      pages: { workloads: 'Workloads', frameworks: 'Mesos frameworks' },
      types: workloadPageTypes,
    },
    single('Tasks', 'tasks', ['pods']),
    single('Cron jobs', 'schedules', cronTypes),
    { title: 'Workflows', pages: { workflows: 'Runs', workflowtemplates: 'Templates' } },
  ],
  Connect: [
    {
      title: 'Ingresses',
      pages: {
        'ingresses.networking.k8s.io': 'Ingresses',
        'gateways.gateway.networking.k8s.io': 'Gateways',
        'httproutes.gateway.networking.k8s.io': 'HTTP routes',
        probes: 'Probes',
      },
    },
    {
      title: 'Services',
      pages: { services: 'Services', 'networkpolicies.networking.k8s.io': 'Network policies' },
    },
  ],
  Store: [
    {
      title: 'Volumes',
      pages: {
        persistentvolumeclaims: 'Claims',
        persistentvolumes: 'Volumes',
        'volumesnapshots.snapshot.storage.k8s.io': 'Snapshots',
        volumebackups: 'Backups',
        'storageclasses.storage.k8s.io': 'Classes',
      },
    },
    { title: 'Configuration', pages: { configmaps: 'ConfigMaps', secrets: 'Secrets' } },
  ],
  Cluster: [
    { title: 'Nodes', pages: { nodes: 'Nodes', nodepools: 'Pools' } },
    { title: 'Queues', pages: { queues: 'Queues', reservations: 'Reservations' } },
    {
      title: 'Clusters',
      pages: { clusters: 'Clusters', fleetdeployments: 'Fleet deployments' },
      types: ['memberclusters'],
    },
    { title: 'Activity', pages: { cluster: 'Usage and timeline', events: 'Events' } },
    allResources,
  ],
};

export function sectionOf(page: string): Section {
  return (
    Object.values(sectionGroups)
      .flat()
      .find(({ pages, types }) => Object.hasOwn(pages, page) || types?.includes(page)) ?? allResources
  );
}

export function firstPageOf({ pages }: Section): string {
  return Object.keys(pages)[0]!;
}
