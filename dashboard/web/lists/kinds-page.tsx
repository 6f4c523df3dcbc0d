/** Lists every kind that the cluster serves, by API group. */
import { useState } from 'preact/hooks';
import { pluralTitle, useKinds } from '../state/kinds.ts';
import { addressOf } from '../state/routing.ts';
import { Card, Empty } from '../ui/panels.tsx';

export function KindsPage() {
  const [search, setSearch] = useState('');
  const found = useKinds().filter(({ type, group, singular, shortNames }) =>
    [type, group, singular, ...shortNames].some((name) =>
      name.includes(search.replaceAll(' ', '').toLowerCase()),
    ),
  );
  return (
    <>
      <input
        type="search"
        placeholder="Search kinds"
        aria-label="Search kinds"
        onInput={({ currentTarget }) => setSearch(currentTarget.value)}
      />
      {found.length === 0 && <Empty title="No matching kinds" />}
      <div class="kinds">
        {[...Map.groupBy(found, ({ group }) => group)].map(([group, kinds]) => (
          <Card key={group} title={group || 'Core'}>
            <ul>
              {kinds
                .toSorted((left, right) => left.type.localeCompare(right.type))
                .map((kind) => (
                  <li key={kind.type}>
                    <a href={addressOf(kind.type)}>{pluralTitle(kind)}</a>
                  </li>
                ))}
            </ul>
          </Card>
        ))}
      </div>
    </>
  );
}
