/** Reads the top-level volumes, secrets, configs and networks that services refer to by name. */
import { isQuantity } from '../../../api/meta/quantity.ts';
import type { Environment } from './env-file.ts';
import { readLocalFile } from './local-file.ts';
import { type Fields, suggestion, type Value, type Warn } from './value.ts';

interface Reference {
  at: Value;
  source: string;
}

export interface Storage {
  size?: string | undefined;
  storageClass?: string | undefined;
}

export interface VolumeDefinition extends Storage {
  at: Value;
  name: string;
  isExternal: boolean;
}

export interface NetworkDefinition {
  name: string;
  isExternal: boolean;
  /** Whether the network has no route to the outside. */
  isInternal: boolean;
}

export type FileDefinition = { externalName: string } | { content: Buffer; path?: string };

/** Every method throws if the name is not defined. */
export class Definitions {
  readonly #root: Value;
  readonly #environment: Environment;
  readonly #warn: Warn;

  constructor(root: Value, environment: Environment, warn: Warn) {
    this.#root = root;
    this.#environment = environment;
    this.#warn = warn;
  }

  volume(reference: Reference): VolumeDefinition {
    const at = this.#find('volumes', reference);
    const fields = at.fields(['name', 'external', 'driver', 'x-gantry'], {
      keys: 'driver_opts labels',
      warn: this.#warn,
    });
    if (fields.driver && fields.driver.text() !== 'local')
      this.#warn(fields.driver, 'is not supported; choose the storage with x-gantry.storage_class');
    return { at, ...identityOf(fields, reference), ...readStorage(fields['x-gantry']) };
  }

  /** For a volume that `driver_opts` binds to a directory of the machine, returns its name and that directory. */
  boundVolume(reference: Reference): { name: string; directory: string } | undefined {
    const at = this.#find('volumes', reference);
    const [options, device] = ['o', 'device'].map((key) => at.get('driver_opts')?.get(key));
    if (!device || !/^(rw,)?r?bind(,rw)?$/.test(options?.text() ?? '') || at.get('x-gantry'))
      return undefined;
    const fields = at.fields(['name', 'external', 'driver', 'driver_opts'], {
      keys: 'labels',
      warn: this.#warn,
    });
    const { name, isExternal } = identityOf(fields, reference);
    return isExternal ? undefined : { name, directory: device.path() };
  }

  file(section: 'secrets' | 'configs', reference: Reference): FileDefinition {
    const at = this.#find(section, reference);
    const fields = at.fields(['name', 'external', 'file', 'environment', 'content'], {
      keys: 'driver driver_opts labels template_driver',
      warn: this.#warn,
    });
    const { name, isExternal } = identityOf(fields, reference);
    const { file, content, environment } = fields;
    if ([isExternal, file, content, environment].filter(Boolean).length !== 1)
      throw at.error('set exactly one of file, environment, content and external');
    if (file) return { content: readLocalFile(file.path(), file).bytes, path: file.path() };
    if (content) return { content: Buffer.from(content.text()) };
    if (!environment) return { externalName: name };
    const value = this.#environment.get(environment.text());
    if (value === undefined) throw environment.error(`the variable ${environment.text()} is not set`);
    return { content: Buffer.from(value) };
  }

  network(reference: Reference): NetworkDefinition {
    if (reference.source === 'default' && !this.#root.get('networks')?.get('default'))
      return { name: 'default', isExternal: false, isInternal: false };
    const fields = this.#find('networks', reference).fields(
      ['name', 'driver', 'external', 'attachable', 'internal'],
      {
        keys: 'driver_opts enable_ipv4 enable_ipv6 ipam labels',
        warn: this.#warn,
      },
    );
    const { driver, internal } = fields;
    const identity = identityOf(fields, reference);
    const isBuiltIn = ['host', 'none', 'null'];
    if (isBuiltIn.includes(driver?.text() ?? (identity.isExternal ? identity.name : '')))
      throw reference.at.error('for the host network or for no network, use network_mode');
    if (driver && !['bridge', 'overlay'].includes(driver.text()))
      this.#warn(driver, 'is not supported, so the services get addresses in the cluster network');
    return { ...identity, isInternal: internal?.flag() ?? false };
  }

  #find(section: string, { at, source }: Reference): Value {
    const defined = new Map(this.#root.get(section)?.entries());
    const found = defined.get(source);
    if (found) return found;
    throw at.error(
      `"${source}" is not defined under the top-level key ${section}${suggestion(source, defined.keys())}`,
    );
  }
}

/** Reads the `x-gantry` of a volume or a bind mount. */
export function readStorage(at: Value | undefined): Storage {
  const { size, storage_class } = at?.fields(['size', 'storage_class']) ?? {};
  if (size && !(/[MGT]i?$/.test(size.text()) && isQuantity(size.text())))
    throw size.error(`expected a size such as 500Mi or 20Gi, got ${JSON.stringify(size.text())}`);
  return { size: size?.text(), storageClass: storage_class?.text() };
}

function identityOf(
  { name, external }: Fields<'name' | 'external'>,
  { source }: Reference,
): { name: string; isExternal: boolean } {
  return {
    name: (name ?? external?.get('name'))?.text() ?? source,
    isExternal: external !== undefined && (!external.isText || external.flag()),
  };
}
