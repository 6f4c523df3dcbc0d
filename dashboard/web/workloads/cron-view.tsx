/** The page of a cron job or cron workflow: its schedule and its runs. */

import { runTypes } from '../../protocol/kinds.ts';
import { templateOf } from '../../protocol/workloads.ts';
import { ActionButton } from '../actions/actions.tsx';
import { ObjectList } from '../lists/object-list.tsx';
import { Summary } from '../objects/generic-cards.tsx';
import type { KindView } from '../objects/kind-view.ts';
import { Card } from '../ui/panels.tsx';
import { Containers } from './containers.tsx';
import { withLogLinks } from './workload-view.tsx';

export const cronView: KindView = {
  Overview: ({ object, address }) => (
    <>
      <Summary address={address} />
      <Card title="Runs">
        <ObjectList
          noun="runs"
          query={{
            types: [runTypes.get(address.type)!],
            namespace: address.namespace,
            owner: object.metadata.uid,
            sort: 'Age',
          }}
          columns={templateOf(object) && withLogLinks}
        />
      </Card>
      <Containers of={templateOf(object)} namespace={address.namespace} />
    </>
  ),
  Actions: ({ object, on }) => (
    <>
      <ActionButton on={on} action="trigger" look="primary" />
      <ActionButton on={on} action={object.spec?.['suspend'] ? 'resume' : 'suspend'} />
    </>
  ),
};
