/** The list of applications, and the page of one. Users write the status, so all of it is shown as text. */
import { deployerName, previewNameAnnotation } from '../../../api/kinds/applications/application-names.ts';
import type { Preview } from '../../../api/kinds/applications/application-shapes.ts';
import {
  currentRelease,
  pendingRequest,
  releasedCondition,
  templateOf,
} from '../../../api/kinds/applications/application-state.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { ActionButton } from '../actions/actions.tsx';
import { PageList } from '../lists/object-list.tsx';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { addressOf, objectAddress } from '../state/routing.ts';
import { Card, Facts, pairTags, tags } from '../ui/panels.tsx';
import { Status } from '../ui/status.tsx';
import { Table } from '../ui/table.tsx';
import { RelativeTime } from '../ui/time.tsx';
import { Urls } from '../ui/urls.tsx';
import { Members } from './members.tsx';
import { OpenButton } from './open-button.tsx';
import { Commit, Releases, rollbackNote } from './releases.tsx';

/** Each Ingress that may offer a login costs the page a query. */
const maxLogins = 5;

export function ApplicationsPage() {
  const hint = (
    <>
      Deploy one with <code>gantry app create NAME --git URL</code> or{' '}
      <code>gantry apply -f compose.yaml</code>, or choose one from the{' '}
      <a href={addressOf('catalog')}>catalog</a>.
    </>
  );
  return <PageList noun="applications" query={{ types: ['applications'] }} hint={hint} />;
}

export const applicationView: KindView<Application> = {
  Overview: (props) => (
    <>
      <RunningRelease {...props} />
      <Drift {...props} />
      <Members {...props} />
      <Previews {...props} />
      <Releases {...props} />
    </>
  ),
  Actions: ({ object, on }) => object.spec.source && <ActionButton on={on} action="sync" />,
};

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
          Source:
            !template &&
            (source?.url ?? (
              <span>
                Deployed with <code>gantry apply</code>
              </span>
            )),
          'Branch or tag': source && (source.ref ?? 'The default branch'),
          Paths: tags(source?.paths),
          Preview: metadata.annotations?.[previewNameAnnotation],
          Deployer: source && <Deployer of={object} />,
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
        {status.drift.map((text, at) => (
          <li key={at}>{text}</li>
        ))}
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
