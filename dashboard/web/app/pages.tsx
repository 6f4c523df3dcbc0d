/** Chooses the page for an address. Kinds without an entry here get the generic list and object pages. */

import type { FunctionComponent } from 'preact';
import { cronTypes, workloadPageTypes } from '../../protocol/kinds.ts';
import { ApplicationsPage, applicationView, DeployLink } from '../applications/application-view.tsx';
import { CatalogPage } from '../applications/catalog-page.tsx';
import { ClustersPage } from '../clusters/clusters-page.tsx';
import { fleetDeploymentView } from '../clusters/fleet-deployment-view.tsx';
import { configMapView, secretView } from '../configuration/data-views.tsx';
import { HistoryView } from '../history/history.tsx';
import { KindsPage } from '../lists/kinds-page.tsx';
import { PageList } from '../lists/object-list.tsx';
import { ingressView } from '../network/ingress-view.tsx';
import { routeView } from '../network/route-view.tsx';
import { serviceView } from '../network/service-view.tsx';
import { nodeView } from '../nodes/node-view.tsx';
import { NodesPage } from '../nodes/nodes-page.tsx';
import { poolView } from '../nodes/pool-view.tsx';
import type { KindView } from '../objects/kind-view.ts';
import { ObjectPage } from '../objects/object-page.tsx';
import { OverviewPage } from '../problems/overview-page.tsx';
import { QueuesPage, queueView } from '../queues/queues.tsx';
import { pluralTitle, useKinds } from '../state/kinds.ts';
import { useNamespace } from '../state/preferences.ts';
import { addressOf } from '../state/routing.ts';
import { claimView, volumeView } from '../storage/volume-views.tsx';
import { Empty, PageHeader, Tabs } from '../ui/panels.tsx';
import { TemplatesPage, templateView } from '../workflows/template-view.tsx';
import { workflowView } from '../workflows/workflow-view.tsx';
import { cronView } from '../workloads/cron-view.tsx';
import { frameworkView } from '../workloads/framework-view.tsx';
import { TasksPage } from '../workloads/task-list.tsx';
import { taskView } from '../workloads/task-view.tsx';
import { WorkloadsPage, workloadView } from '../workloads/workload-view.tsx';
import { firstPageOf, sectionOf } from './navigation.ts';

const listPages = new Map<string, FunctionComponent>(
  Object.entries({
    '': OverviewPage,
    applications: ApplicationsPage,
    catalog: CatalogPage,
    workloads: WorkloadsPage,
    tasks: TasksPage,
    schedules: () => <PageList noun="cron jobs" query={{ types: cronTypes }} />,
    workflows: () => (
      <PageList
        noun="workflows"
        query={{ types: ['workflows'], sort: 'Age' }}
        hint={<a href={addressOf('workflowtemplates')}>Start one from a template.</a>}
      />
    ),
    workflowtemplates: TemplatesPage,
    nodes: NodesPage,
    queues: QueuesPage,
    clusters: ClustersPage,
    cluster: ActivityPage,
    events: () => (
      <PageList noun="events" query={{ types: ['events'], sort: 'Last seen', descending: true }} />
    ),
    resources: KindsPage,
  }),
);

const kindViews = new Map<string, KindView<never>>([
  ...workloadPageTypes.map((type) => [type, workloadView] as const),
  ...cronTypes.map((type) => [type, cronView] as const),
  ...Object.entries({
    applications: applicationView,
    tasks: taskView,
    pods: taskView,
    frameworks: frameworkView,
    workflows: workflowView,
    workflowtemplates: templateView,
    'ingresses.networking.k8s.io': ingressView,
    'httproutes.gateway.networking.k8s.io': routeView,
    'grpcroutes.gateway.networking.k8s.io': routeView,
    services: serviceView,
    persistentvolumeclaims: claimView,
    persistentvolumes: volumeView,
    configmaps: configMapView,
    secrets: secretView,
    nodes: nodeView,
    nodepools: poolView,
    queues: queueView,
    fleetdeployments: fleetDeploymentView,
  }),
]);

/** Returns whether a page must wait for discovery. The overview and activity pages use kinds only for links. */
export function needsKinds(page: string): boolean {
  return page !== '' && page !== 'cluster';
}

export function Page({ path: [page = '', ...names] }: { path: readonly string[] }) {
  const kinds = useKinds();
  const kind = kinds.find(({ type }) => type === page);
  const section = sectionOf(page);
  const isListed = Object.hasOwn(section.pages, page);
  const ListPage = listPages.get(page);
  if (kind && names.length === (kind.namespaced ? 2 : 1)) {
    const address = { type: page, namespace: names.at(-2), name: names.at(-1)! };
    const parent = section.types?.includes(page) ? (
      <a href={addressOf(firstPageOf(section))}>{section.title}</a>
    ) : (
      <a href={addressOf(page)}>{isListed ? section.title : pluralTitle(kind)}</a>
    );
    return (
      <ObjectPage
        kind={kind}
        address={address}
        parent={parent}
        view={(kindViews.get(page) ?? {}) as KindView}
      />
    );
  }
  if (!ListPage && !kind)
    return (
      <>
        <PageHeader title="Page not found" />
        <Empty title={`The cluster has no resource type "${page}"`}>
          <a href={addressOf('resources')}>See all resources.</a>
        </Empty>
      </>
    );
  const tabs = Object.entries(section.pages)
    .filter(([one]) => listPages.has(one) || kinds.some(({ type }) => type === one))
    .map(([one, title]) => ({ title, href: addressOf(one), isCurrent: one === page }));
  return (
    <>
      <PageHeader title={isListed ? section.title : pluralTitle(kind!)}>
        {page === 'applications' && <DeployLink look="primary" />}
      </PageHeader>
      {isListed && tabs.length > 1 && <Tabs tabs={tabs} />}
      {ListPage ? <ListPage /> : <PageList noun={pluralTitle(kind!)} query={{ types: [page] }} />}
    </>
  );
}

function ActivityPage() {
  const namespace = useNamespace();
  return <HistoryView of={namespace ? 'namespace' : 'cluster'} namespace={namespace} name={namespace} />;
}
