/** The catalog of templates, and the forms that create an application from one of them, from Git or from YAML. */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { CatalogEntry, CatalogListing } from '../../../api/kinds/applications/template-definition.ts';
import type { ActionRequest } from '../../protocol/http.ts';
import { actionTexts, commandOf } from '../actions/action-texts.ts';
import { useFetched } from '../data/fetched.ts';
import { withQuery } from '../data/request.ts';
import { useNamespace } from '../state/preferences.ts';
import { addressOf, useRoute } from '../state/routing.ts';
import { Command } from '../ui/code.tsx';
import { Card, Loaded, Notice } from '../ui/panels.tsx';
import { ParameterField } from '../ui/parameter-field.tsx';
import { createAndOpen } from './creation.tsx';
import { GitForm } from './git-form.tsx';

export function CatalogPage() {
  const { template: chosen, from } = useRoute().parameters;
  const listing = useFetched<CatalogListing>('/catalog');
  if (from === 'git') return <GitForm />;
  if (from === 'yaml') return <YamlForm />;
  return (
    <Loaded of={listing}>
      {({ templates, problems }) => {
        const template = templates.find(({ name }) => name === chosen);
        if (template) return <TemplateForm key={template.name} template={template} />;
        return (
          <>
            {chosen && <Notice type="error">The catalog has no template "{chosen}".</Notice>}
            {problems.map((text) => (
              <Notice key={text} type="warning">
                {text}
              </Notice>
            ))}
            <div class="catalog">
              <Choice
                title="Git repository"
                description="Your own Compose project, manifests or Helm chart, released at each commit"
                query={{ from: 'git' }}
              />
              {templates.map(({ name, description }) => (
                <Choice key={name} title={name} description={description} query={{ template: name }} />
              ))}
              <Choice
                title="YAML"
                description="Your own manifests, deployed and deleted as one application"
                query={{ from: 'yaml' }}
              />
            </div>
          </>
        );
      }}
    </Loaded>
  );
}

function Choice({
  title,
  description,
  query,
}: {
  title: string;
  description: string;
  query: Record<string, string>;
}) {
  const link = (
    <a class="button small" href={withQuery(addressOf('catalog'), query)} aria-label={`Create from ${title}`}>
      Create…
    </a>
  );
  return (
    <Card title={title} tools={link}>
      <p>{description}</p>
    </Card>
  );
}

function TemplateForm({ template: { name, description, parameters } }: { template: CatalogEntry }) {
  const [typed, setTyped] = useState<ReadonlyMap<string, string>>(new Map());
  const assignments = [...typed].map(([key, value]) => `${key}=${value.trim()}`);
  return (
    <CreateForm
      title={`Create from ${name}`}
      description={description}
      source={{ template: name, parameters: assignments }}
    >
      {parameters.map((parameter) => (
        <ParameterField
          key={parameter.name}
          of={{ ...parameter, type: parameter.type === 'boolean' ? 'boolean' : 'string' }}
          value={typed.get(parameter.name) ?? parameter.default ?? ''}
          onValue={(value) => setTyped(new Map(typed).set(parameter.name, value))}
        />
      ))}
    </CreateForm>
  );
}

function YamlForm() {
  const [manifests, setManifests] = useState('');
  return (
    <CreateForm title="Create from YAML" description={actionTexts.create.text} source={{ manifests }}>
      <label class="field">
        <strong>Manifests</strong>
        <textarea
          class="code"
          required
          rows={18}
          spellcheck={false}
          onInput={({ currentTarget }) => setManifests(currentTarget.value)}
        />
      </label>
    </CreateForm>
  );
}

interface CreateFormProps {
  title: string;
  description: string;
  source: Pick<ActionRequest, 'template' | 'parameters' | 'manifests'>;
  children: ComponentChildren;
}

function CreateForm({ title, description, source, children }: CreateFormProps) {
  const [name, setName] = useState(source.template?.split('/').at(-1) ?? '');
  const [namespace, setNamespace] = useState(useNamespace() || 'default');
  const [{ isBusy, error }, setState] = useState<{ isBusy?: boolean; error?: string }>({});
  const request = {
    action: 'create' as const,
    target: `application/${name || 'NAME'}`,
    namespace,
    ...source,
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    setState({ isBusy: true });
    createAndOpen(request).catch(({ message }: Error) => setState({ error: message }));
  };
  return (
    <Card title={title}>
      <form class="stack narrow" onSubmit={submit}>
        <p>{description}</p>
        <ParameterField
          of={{ name: 'Name', type: 'string' }}
          value={name}
          onValue={(text) => setName(text.trim())}
        />
        <ParameterField
          of={{ name: 'Target namespace', type: 'string' }}
          value={namespace}
          onValue={(text) => setNamespace(text.trim())}
        />
        {children}
        {source.template && <Command text={commandOf(request)} />}
        {error && <Notice type="error">{error}</Notice>}
        <div class="row">
          <button type="submit" class="primary" disabled={isBusy}>
            {actionTexts.create.button}
          </button>
          <a href={addressOf('catalog')}>Cancel</a>
        </div>
      </form>
    </Card>
  );
}
