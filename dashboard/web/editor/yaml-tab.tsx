/** Shows an object as YAML, and keeps it up to date. */
import { useFetched } from '../data/fetched.ts';
import { withQuery } from '../data/request.ts';
import type { ViewProps } from '../objects/kind-view.ts';
import { CopyButton } from '../ui/code.tsx';
import { lazy } from '../ui/lazy.tsx';
import { Card, Loaded } from '../ui/panels.tsx';

export const CodeEditor = lazy(async () => (await import('./code-editor.tsx')).CodeEditor);

export function YamlTab({ address, object }: ViewProps) {
  const fetched = useFetched<{ yaml: string }>(withQuery('/object/yaml', address), {
    version: object.metadata.resourceVersion,
  });
  return (
    <Card title="Stored object" tools={fetched.data && <CopyButton text={fetched.data.yaml} />}>
      <Loaded of={fetched}>{({ yaml }) => <CodeEditor text={yaml} />}</Loaded>
    </Card>
  );
}
