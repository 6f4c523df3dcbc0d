/** The list of applications, and the page of one. Users write the status, so all of it is shown as text. */

import { useMemo } from 'preact/hooks';
import { deployerName, previewNameAnnotation } from '../../../api/kinds/applications/application-names.ts';
import type { Preview } from '../../../api/kinds/applications/application-shapes.ts';
import {
  currentRelease,
  pendingRequest,
  releasedCondition,
  templateOf,
} from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { withShortTexts } from '../../protocol/short-texts.ts';
import { ActionButton, useActionTarget } from '../actions/actions.tsx';
import { withQuery } from '../data/request.ts';
import { PageList } from '../lists/object-list.tsx';
import { Conditions } from '../objects/generic-cards.tsx';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { DiagnosisCard } from '../problems/diagnosis.tsx';
import { useNamespace } from '../state/preferences.ts';
import { addressOf, objectAddress } from '../state/routing.ts';
import { nameLink } from '../ui/object-link.tsx';
import { Card, Facts, pairTags, tags } from '../ui/panels.tsx';
import { needsExplanation, Status } from '../ui/status.tsx';
import { Table } from '../ui/table.tsx';
import { RelativeTime } from '../ui/time.tsx';
import { countText } from '../ui/units.ts';
import { Urls } from '../ui/urls.tsx';
import { CreationWarnings } from './creation.tsx';
import { furtherConditions, isExplainedByRelease } from './error-places.ts';
import { Members } from './members.tsx';
import { OpenButton } from './open-button.tsx';
import { Commit, Releases, rollbackNote } from './releases.tsx';

/** Each Ingress that may offer a login costs the page a query. */
const maxLogins = 5;

/** Exceeds every text that Gantry itself writes into the status. */
const maxStatusTextLength = 10_000;
const maxDrift = 100;

export function ApplicationsPage() {
  const hint = (
    <>
      Deploy a Git repository, choose a template from the <a href={addressOf('catalog')}>catalog</a>, or run{' '}
      <code>gantry apply -f compose.yaml</code>.
    </>
  );
  return <PageList noun="applications" query={{ types: ['applications'] }} hint={hint} />;
}

/** Without a chosen namespace, only the form finds out whether the user may deploy. */
export function DeployLink({ look }: { look: 'primary' | 'small' }) {
  const namespace = useNamespace();
  const { allowed } = useActionTarget('application/new', namespace);
  if (namespace !== undefined && !allowed.includes('create')) return null;
  return (
    <a class={`button ${look}`} href={withQuery(addressOf('catalog'), { from: 'git' })}>
      Deploy from Git
    </a>
  );
}

export const applicationView: KindView<Application> = {
  Overview,
  showsProblem: true,
  Actions: ({ object, on }) => object.spec.source && <ActionButton on={on} action="sync" />,
};

function Overview(given: ViewProps<Application>) {
  const object = useMemo(() => withShortTexts(given.object, maxStatusTextLength), [given.object]);
  const props = { ...given, object };
  const { health, address } = props;
  return (
    <>
      <CreationWarnings address={address} />
      {needsExplanation(health) && !isExplainedByRelease(object.status, health) && (
        <DiagnosisCard address={address} health={health} />
      )}
      <RunningRelease {...props} />
      <Releases {...props} />
      <Conditions of={furtherConditions(object.status, health)} />
      <Previews {...props} />
      <Drift {...props} />
      <Members {...props} />
      <Source {...props} />
    </>
  );
}

function RunningRelease({ object }: ViewProps<Application>) {
  const { metadata, spec, status } = object;
  const { source } = spec;
  const { urls = [] } = status;
  const release = currentRelease(status);
  const template = templateOf(object);
  const logins = (status.objects ?? [])
    .filter(({ kind }) => kind === 'Ingress')
    .slice(0, maxLogins)
    .map(({ namespace, name }) => (
      <OpenButton key={`${namespace}/${name}`} namespace={namespace} name={name} />
    ));
  return (
    <Card title="Running release" tools={logins}>
      <Facts
        of={{
          URLs: urls.length > 0 && <Urls of={urls} />,
          Release: release ? `${release.number}${rollbackNote(release)}` : 'No release has succeeded yet.',
          Started: release && <RelativeTime time={release.time} />,
          Commit: release?.commit && (
            <>
              <Commit id={release.commit} /> {release.subject}
            </>
          ),
          Author: release?.author,
          Template: template,
          Parameters: pairTags(
            Object.fromEntries(Object.entries(release?.values ?? {}).filter(([, value]) => value)),
          ),
          Usage: release?.notes && <pre>{release.notes}</pre>,
          'Deployed with': !template && !source && <code>gantry apply</code>,
          Preview: metadata.annotations?.[previewNameAnnotation],
          Deployer: source && <Deployer of={object} />,
        }}
      />
    </Card>
  );
}

function Source({ object }: ViewProps<Application>) {
  const { source, previews } = object.spec;
  if (!source) return null;
  return (
    <Card title="Source">
      <Facts
        of={{
          Repository: source.url,
          'Branch or tag': source.ref ?? 'The default branch',
          Paths: tags(source.paths),
          Credentials: nameLink('Secret', source.secretName, object.metadata.namespace),
          'Preview branches': tags(previews?.branches),
        }}
      />
    </Card>
  );
}

function Deployer({ of: application }: { of: Application }) {
  const { namespace, name } = application.metadata;
  const released = releasedCondition(application.status);
  const request = pendingRequest(application);
  const requested = request?.type === 'rollback' ? `a rollback to release ${request.release}` : 'a sync';
  const progress =
    released?.status === 'Unknown' ? released.message : request && `${requested} has been requested`;
  return (
    <>
      <a href={objectAddress({ type: 'jobs', namespace, name: deployerName(name) }, { tab: 'logs' })}>
        Logs of {deployerName(name)}
      </a>
      {progress && (
        <p role="status">
          <Status state="Progressing" /> {progress}
        </p>
      )}
    </>
  );
}

function Drift({ object: { status } }: ViewProps<Application>) {
  if (!status.drift?.length) return null;
  return (
    <Card title="Drift">
      <ul class="items">
        {status.drift.slice(0, maxDrift).map((text, at) => (
          <li key={at}>{text}</li>
        ))}
        {status.drift.length > maxDrift && (
          <li class="quiet">and {countText(status.drift.length - maxDrift)} more</li>
        )}
      </ul>
    </Card>
  );
}

function Previews({ object: { status }, address }: ViewProps<Application>) {
  if (!status.previews?.length) return null;
  const title = ({ branch, namespace, message }: Preview) => (
    <>
      <a href={objectAddress({ ...address, namespace })}>{branch}</a>
      {message && <small>{message}</small>}
    </>
  );
  return (
    <Card title="Previews">
      <Table
        rows={status.previews}
        columns={[
          { name: 'Branch', role: 'title', cell: title },
          { name: 'Commit', cell: ({ commit }) => commit && <Commit id={commit} /> },
          { name: 'URLs', role: 'text', cell: ({ urls = [] }) => urls.length > 0 && <Urls of={urls} /> },
        ]}
      />
    </Card>
  );
}
