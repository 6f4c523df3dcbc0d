/** What the operations on one application need, and how they read it and write its status. */
import type { ApplicationStatus } from '../../api/kinds/applications/application-shapes.ts';
import { releasedCondition } from '../../api/kinds/applications/application-state.ts';
import { Application } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { withCondition } from '../../api/meta/conditions.ts';
import type { Write } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { copyJson, sameJson } from '../../lib/json.ts';
import type { ClusterAccess } from '../objects/cluster-access.ts';
import { retryOnConflict } from '../objects/conflict-retry.ts';

export interface AppAccess extends ClusterAccess {
  /** The name of the application, in `namespace`. */
  name: string;
  clock: Clock;
  signal: AbortSignal;
  /** Whether other users depend on this process, which then does not open very large releases. */
  isSharedProcess?: boolean;
  /** Receives each step, such as `job/api configured`. The text may have several lines. */
  onProgress(text: string): void;
}

export function readApplication({ client, namespace, name }: AppAccess): Promise<Application> {
  return client.get(Application, { namespace, name });
}

/** Changes `status` in place. May return further writes, which are stored in the same transaction. */
export type StatusChange = (
  status: ApplicationStatus,
  application: Application,
) => readonly Write[] | undefined;

/** Returns the changed application. Calls `change` again if another writer was faster. */
export async function changeStatus(
  access: AppAccess,
  change: StatusChange | ((...given: Parameters<StatusChange>) => void),
): Promise<Application> {
  const plan = async () => {
    const application = await readApplication(access);
    if (application.metadata.deletionTimestamp !== undefined)
      throw new ApiError('Conflict', `application/${access.name} is being deleted`);
    const draft = copyJson(application.status);
    const writes = change(draft, application) ?? [];
    const released = application.spec.source && releasedCondition(draft);
    if (released) draft.conditions = withCondition(draft.conditions, released, access.clock.now());
    const status = JSON.parse(JSON.stringify(draft)) as ApplicationStatus;
    return { application, status, writes };
  };
  return retryOnConflict(plan, async ({ application, status, writes }) => {
    if (writes.length === 0 && sameJson(status, application.status)) return application;
    const object = { ...application, status };
    if (writes.length === 0) return access.client.updateStatus(Application, object);
    const own: Write = { verb: 'update', resource: Application, object, subresource: 'status' };
    return (await access.client.transact([own, ...writes]))[0] as Application;
  });
}
