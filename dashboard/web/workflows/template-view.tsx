/** The page of a workflow template: a form that starts it, and its runs. */
import { useState } from 'preact/hooks';
import type { WorkflowTemplate } from '../../../api/kinds/resources.ts';
import type { Row } from '../../protocol/live.ts';
import { actionTexts, commandOf } from '../actions/action-texts.ts';
import { authenticatedRequest } from '../data/authenticated-request.ts';
import { jsonPost } from '../data/request.ts';
import { ObjectList, PageList } from '../lists/object-list.tsx';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { objectAddress } from '../state/routing.ts';
import { Command } from '../ui/code.tsx';
import { Card, Notice } from '../ui/panels.tsx';
import { ParameterField, textOf } from '../ui/parameter-field.tsx';

export function TemplatesPage() {
  const cell = (row: Row) => (
    <a class="button small" href={objectAddress(row)} aria-label={`Start ${row.name}`}>
      Start…
    </a>
  );
  return (
    <PageList
      noun="templates"
      query={{ types: ['workflowtemplates'] }}
      hint="Each WorkflowTemplate gets a form here, with which your team can start it."
      columns={(all) => [...all, { name: 'Tools', role: 'tools', cell }]}
    />
  );
}

export const templateView: KindView<WorkflowTemplate> = {
  Overview: (props) => (
    <>
      <Card title="Start a workflow">
        <StartForm {...props} />
      </Card>
      <Card title="Runs">
        <ObjectList
          noun="runs"
          query={{
            types: ['workflows'],
            namespace: props.address.namespace,
            template: props.address.name,
            sort: 'Age',
          }}
        />
      </Card>
    </>
  ),
};

function StartForm({
  object: { metadata, spec },
  on: { target, namespace, allowed },
}: ViewProps<WorkflowTemplate>) {
  const { parameters = [] } = spec;
  const [typed, setTyped] = useState<ReadonlyMap<string, string>>(new Map());
  const [{ isBusy, error }, setState] = useState<{ isBusy?: boolean; error?: string }>({});
  const assignments = parameters
    .filter(({ name }) => typed.has(name))
    .map(({ name }) => `${name}=${typed.get(name)}`);
  const request = { action: 'submit' as const, target, namespace, parameters: assignments };
  const start = async (): Promise<void> => {
    setState({ isBusy: true });
    const output = await (await authenticatedRequest('/actions', jsonPost(request))).text();
    const [, name = ''] = /workflow\/(\S+) created\n$/.exec(output) ?? [];
    location.hash = objectAddress({ type: 'workflows', namespace, name });
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    start().catch(({ message }: Error) => setState({ error: message }));
  };
  return (
    <form class="stack narrow" onSubmit={submit}>
      <p>{metadata.annotations?.['kubernetes.io/description'] ?? actionTexts.submit.text}</p>
      {parameters.map((parameter) => (
        <ParameterField
          key={parameter.name}
          of={parameter}
          value={typed.get(parameter.name) ?? textOf(parameter.default)}
          onValue={(value) => setTyped(new Map(typed).set(parameter.name, value))}
        />
      ))}
      <Command text={commandOf(request)} />
      {error && <Notice type="error">{error}</Notice>}
      <div class="row">
        <button type="submit" class="primary" disabled={isBusy || !allowed.includes('submit')}>
          {actionTexts.submit.button}
        </button>
        {!allowed.includes('submit') && <span class="quiet">Requires permission to create workflows.</span>}
      </div>
    </form>
  );
}
