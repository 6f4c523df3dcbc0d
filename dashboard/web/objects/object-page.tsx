/** The page of one object of any kind: its health, its actions, and tabs for everything else. */
import type { ComponentChildren } from 'preact';
import { isProblem } from '../../../api/meta/health.ts';
import { type Kind, type ObjectAddress, targetOf } from '../../protocol/kinds.ts';
import { shortText } from '../../protocol/short-texts.ts';
import { ActionButton, useActionTarget } from '../actions/actions.tsx';
import { PartOfApplication } from '../applications/part-of-application.tsx';
import { useLive } from '../data/live.ts';
import { EditTab } from '../editor/edit-tab.tsx';
import { YamlTab } from '../editor/yaml-tab.tsx';
import { ObjectList } from '../lists/object-list.tsx';
import { DiagnosisCard } from '../problems/diagnosis.tsx';
import { objectAddress, useRoute } from '../state/routing.ts';
import { Card, Empty, Loaded, PageHeader, Tabs } from '../ui/panels.tsx';
import { needsExplanation, Status } from '../ui/status.tsx';
import { ObjectActivity, scopeOf } from './activity.tsx';
import { Conditions, Metadata, Summary } from './generic-cards.tsx';
import type { KindView, ViewProps } from './kind-view.ts';
import { Versions } from './versions.tsx';

interface ObjectPageProps {
  kind: Kind;
  address: ObjectAddress;
  /** The link to the list that contains the object. */
  parent: ComponentChildren;
  view: KindView;
}

export function ObjectPage({ kind, address, parent, view }: ObjectPageProps) {
  const live = useLive('object', address);
  const on = useActionTarget(targetOf(kind, address.name), address.namespace);
  const { object, health } = live.data ?? {};
  const { tab = 'overview' } = useRoute().parameters;
  const isProblemShown = view.showsProblem && tab === 'overview' && isProblem(health);
  const props = object && { object, health, address, on };
  return (
    <>
      <div>
        <p class="breadcrumbs">
          {parent} / {kind.kind}
          {address.namespace && ` in ${address.namespace}`}
          {object && <PartOfApplication object={object} />}
        </p>
        <PageHeader
          subtitle={health && !isProblemShown ? shortText(health.message).split('\n')[0] : undefined}
          title={address.name}
          status={<Status state={health?.state} />}
        >
          {props && (
            <div class="row">
              {view.Actions && <view.Actions {...props} />}
              {on.allowed.includes('edit') && (
                <a class="button" href={objectAddress(address, { tab: 'edit' })}>
                  Edit
                </a>
              )}
              <ActionButton on={on} action="delete" look="danger" />
            </div>
          )}
        </PageHeader>
      </div>
      <Loaded of={live}>
        {() =>
          props ? (
            <ObjectTabs {...props} view={view} />
          ) : (
            <>
              <Empty title={`${on.target} does not exist`}>
                It was deleted, or has not been created yet.
              </Empty>
              {view.Remains ? <view.Remains address={address} /> : <Versions address={address} on={on} />}
            </>
          )
        }
      </Loaded>
    </>
  );
}

function ObjectTabs({
  view: { Overview = Summary, Activity = ObjectActivity, Logs, showsProblem },
  ...props
}: ViewProps & { view: KindView }) {
  const { object, health, address } = props;
  const { tab = 'overview' } = useRoute().parameters;
  const contents = Object.entries({
    Overview: (
      <>
        {!showsProblem && needsExplanation(health) && <DiagnosisCard address={address} health={health} />}
        <Overview {...props} />
        {!showsProblem && <Conditions of={object.status?.['conditions']} />}
        <Metadata object={object} />
      </>
    ),
    Logs: Logs && <Logs {...props} />,
    Activity: (health || scopeOf(address)) && <Activity {...props} />,
    Events: <Events {...props} />,
    History: <Versions {...props} />,
    YAML: tab === 'edit' ? <EditTab address={address} /> : <YamlTab {...props} />,
  }).filter(([, content]) => content);
  const [current, content] =
    contents.find(([title]) => title.toLowerCase() === (tab === 'edit' ? 'yaml' : tab)) ?? contents[0]!;
  const tabs = contents.map(([title], at) => ({
    title,
    href: objectAddress(address, at === 0 ? {} : { tab: title.toLowerCase() }),
    isCurrent: title === current,
  }));
  return (
    <>
      <Tabs tabs={tabs} />
      {content}
    </>
  );
}

function Events({ object: { kind, metadata } }: ViewProps) {
  // Events about nodes do not always carry the node's UID.
  const fieldSelector =
    kind === 'Node'
      ? `involvedObject.kind=Node,involvedObject.name=${metadata.name}`
      : `involvedObject.uid=${metadata.uid}`;
  return (
    <Card title="Events">
      <ObjectList
        noun="recent events"
        query={{
          types: ['events'],
          namespace: metadata.namespace,
          fieldSelector,
          sort: 'Last seen',
          descending: true,
          limit: 50,
        }}
        columns={(all) => all.filter(({ name }) => name !== 'Object' && name !== 'Namespace')}
      />
    </Card>
  );
}
