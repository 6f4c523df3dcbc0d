/** The pages of a ConfigMap and of a Secret. A Secret's values stay on the server until the user asks for one. */
import { useState } from 'preact/hooks';
import type { ConfigMap, Secret } from '../../../api/kinds/resources.ts';
import { useFetched } from '../data/fetched.ts';
import { withQuery } from '../data/request.ts';
import type { KindView } from '../objects/kind-view.ts';
import { CopyButton } from '../ui/code.tsx';
import { Card, Empty, Loaded } from '../ui/panels.tsx';

export const configMapView: KindView<ConfigMap> = {
  Overview: ({ object: { data = {}, binaryData = {} } }) => (
    <Card title="Data">
      {Object.keys({ ...data, ...binaryData }).length === 0 && <Empty title="No keys" />}
      <ul class="items">
        {Object.entries(data).map(([key, value]) => (
          <li key={key}>
            <h3>{key}</h3>
            <pre>{value}</pre>
          </li>
        ))}
        {Object.keys(binaryData).map((key) => (
          <li key={key}>
            <h3>{key}</h3>
            <p class="quiet">Binary data</p>
          </li>
        ))}
      </ul>
    </Card>
  ),
};

export const secretView: KindView<Secret> = {
  Overview: ({ object: { data = {}, type, metadata }, address }) => (
    <Card title="Data" tools={<span class="quiet">{type}</span>}>
      {Object.keys(data).length === 0 && <Empty title="No keys" />}
      {/* The key hides all values again when the Secret changes. */}
      <ul class="items" key={metadata.resourceVersion}>
        {Object.entries(data).map(([key, placeholder]) => (
          <SecretEntry
            key={key}
            name={key}
            placeholder={placeholder}
            path={withQuery('/object/secret', { ...address, key })}
          />
        ))}
      </ul>
    </Card>
  ),
};

function SecretEntry({ name, placeholder, path }: Record<'name' | 'placeholder' | 'path', string>) {
  const [isShown, setShown] = useState(false);
  const verb = isShown ? 'Hide' : 'Reveal';
  return (
    <li>
      <div class="row">
        <h3>{name}</h3>
        <code class="quiet grow">{!isShown && placeholder}</code>
        <button type="button" class="small" aria-label={`${verb} ${name}`} onClick={() => setShown(!isShown)}>
          {verb}
        </button>
      </div>
      {isShown && <SecretValue path={path} />}
    </li>
  );
}

function SecretValue({ path }: { path: string }) {
  return (
    <Loaded of={useFetched<{ value: string; isBase64?: boolean }>(path)}>
      {({ value, isBase64 }) => (
        <>
          {isBase64 && <p class="quiet">Binary data, shown as base64.</p>}
          <div class="command">
            <code>{value}</code>
            <CopyButton text={value} />
          </div>
        </>
      )}
    </Loaded>
  );
}
