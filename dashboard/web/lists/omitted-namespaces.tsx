/** Names the namespaces that a page of all namespaces leaves out. */
import { Notice } from '../ui/panels.tsx';

export function OmittedNamespaces({ names }: { names: readonly string[] }) {
  return (
    <>
      {names.map((name) => (
        <Notice key={name} type="warning">
          Namespace {name} is left out, because its objects exceed the dashboard's size limit. Check it with{' '}
          <code>gantry why -n {name}</code>.
        </Notice>
      ))}
    </>
  );
}
