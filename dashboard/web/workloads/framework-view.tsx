/** The page of a Mesos framework. */
import { frameworkLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { WorkloadLogs } from '../logs/task-logs.tsx';
import { Summary } from '../objects/generic-cards.tsx';
import type { KindView } from '../objects/kind-view.ts';
import { TasksCard } from './task-list.tsx';

export const frameworkView: KindView = {
  Overview: ({ address }) => (
    <>
      <Summary address={address} />
      <TasksCard namespace={address.namespace} labelSelector={`${frameworkLabel}=${address.name}`} />
    </>
  ),
  Logs: ({ address, on }) => (
    <WorkloadLogs
      target={on.target}
      namespace={address.namespace}
      labelSelector={`${frameworkLabel}=${address.name}`}
    />
  ),
};
