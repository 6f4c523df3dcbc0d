/** Entry point of the dashboard's web pages, which `gantry dashboard` and an API server's `/ui` serve. */
import { render } from 'preact';
import { ClusterPage } from './cluster-page.tsx';
import { FrameworkPage } from './framework-page.tsx';
import { JobPage } from './job-page.tsx';
import { Jobs } from './jobs.tsx';
import { hasLogin } from './login/key.ts';
import { LoggedIn, User } from './login/login.tsx';
import { finishLogin } from './login/provider.ts';
import { NodePage } from './nodes/node-page.tsx';
import { Nodes } from './nodes/nodes.tsx';
import { QueuePage } from './queue-page.tsx';
import { Queues } from './queues.tsx';
import { addressOf, useAddress } from './routing.ts';
import { TaskPage } from './task-page.tsx';
import { WorkflowPage } from './workflow-page.tsx';

function Dashboard() {
  const address = useAddress();
  return (
    <>
      <nav>
        <strong>Gantry</strong>
        {Object.entries({ cluster: 'Cluster', jobs: 'Jobs', nodes: 'Nodes', queues: 'Queues' }).map(
          ([page, words]) => (
            <a
              key={page}
              href={addressOf(page)}
              aria-current={page === (address[0] || 'jobs') ? 'page' : undefined}
            >
              {words}
            </a>
          ),
        )}
        {hasLogin && <User />}
      </nav>
      <main>
        <Page address={address} />
      </main>
    </>
  );
}

function Page({ address: [page, first, second] }: { address: string[] }) {
  if (page === 'cluster') return <ClusterPage />;
  if (page === 'nodes') return first ? <NodePage key={first} name={first} /> : <Nodes />;
  if (page === 'jobs' && first && second)
    return <JobPage key={`${first}/${second}`} namespace={first} name={second} />;
  if (page === 'workflows' && first && second)
    return <WorkflowPage key={`${first}/${second}`} namespace={first} name={second} />;
  if (page === 'frameworks' && first && second)
    return <FrameworkPage key={`${first}/${second}`} namespace={first} name={second} />;
  if (page === 'tasks' && first && second)
    return <TaskPage key={`${first}/${second}`} namespace={first} name={second} />;
  if (page === 'queues') return first ? <QueuePage key={first} name={first} /> : <Queues />;
  return <Jobs />;
}

if (hasLogin) {
  const problem = await finishLogin().catch(({ message }: Error) => message);
  render(
    <LoggedIn problem={problem ?? undefined}>
      <Dashboard />
    </LoggedIn>,
    document.body,
  );
} else render(<Dashboard />, document.body);
