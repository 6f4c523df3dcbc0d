/** Chooses the namespace of all lists. A user who may not list namespaces types the name instead. */
import { maxPageSize } from '../../protocol/live.ts';
import { useLive } from '../data/live.ts';
import { chosenNamespace, useNamespace } from '../state/preferences.ts';

export function NamespacePicker() {
  const chosen = useNamespace() ?? '';
  const { data, error } = useLive('list', { types: ['namespaces'], limit: maxPageSize });
  const names = new Set(['', ...(data?.rows.map(({ name }) => name) ?? []), chosen]);
  const mustType = data ? data.total > maxPageSize : error !== undefined;
  const choose = ({ currentTarget }: { currentTarget: { value: string } }): void =>
    chosenNamespace.next(currentTarget.value.trim());
  return (
    <div class="row namespace">
      <label for="namespace">Namespace</label>
      {mustType ? (
        <input
          id="namespace"
          placeholder="All namespaces"
          maxLength={63}
          defaultValue={chosen}
          onChange={choose}
        />
      ) : (
        <select id="namespace" value={chosen} onChange={choose}>
          {[...names].map((name) => (
            <option key={name} value={name}>
              {name || 'All namespaces'}
            </option>
          ))}
        </select>
      )}
    </div>
  );
}
