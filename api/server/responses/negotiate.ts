/**
 * Content negotiation for the Accept header. The most preferred supported media range wins, but protobuf only if
 * the client accepts nothing else. The fallback is plain JSON, which every API client can read.
 */
import { Memo } from '../../../lib/memo.ts';
import { ApiError } from '../../meta/api-error.ts';
import { storedFormHeader } from '../../meta/stored-form.ts';
import type { ApiRequest } from '../http/request.ts';
import { protobufMediaType } from '../protobuf/protobuf-body.ts';

export type Representation =
  | { type: 'json' }
  | { type: 'table'; version: 'v1' | 'v1beta1'; includeObject: IncludeObject }
  /** The client requested only metadata: a PartialObjectMetadata or a PartialObjectMetadataList. */
  | { type: 'metadata'; version: 'v1' | 'v1beta1' }
  | { type: 'discovery'; version: 'v2' | 'v2beta1' };

export interface ObjectForm {
  /** Whether objects get the normal form of Kubernetes (api/server/protobuf/normal-form.ts). */
  isNormal?: boolean;
  /** Whether the annotations with Gantry's state are left out (hidden-state.ts). */
  hidesState?: boolean;
}

export type ObjectRepresentation = Representation & ObjectForm;

/** How much of the object each Table row includes in addition to its cells. */
export type IncludeObject = 'None' | 'Metadata' | 'Object';

const maxRanges = 32;

interface MediaRange {
  type: string;
  parameters: { as?: string; g?: string; v?: string; q?: string };
}

export function negotiate(
  accept: string | undefined,
  query: { includeObject?: string } = {},
): Representation {
  const isProtobuf = requiresProtobuf(accept);
  for (const range of rangesOf(accept)) {
    const served = representationOf(range, query, isProtobuf);
    if (served) return served;
  }
  return { type: 'json' };
}

export function requiresProtobuf(accept: string | undefined): boolean {
  if (!accept?.includes(protobufMediaType)) return false;
  return rangesOf(accept).every((range) => !range.type.endsWith('/*') && !representationOf(range, {}));
}

/** The User-Agents of Gantry's programs from before they sent `storedFormHeader`. */
const earlierPrograms = /^gantry(-node|-hub)?(\/|$)/;

/** Returns whether the client gets Kubernetes' kinds as Kubernetes serializes them, or as they are stored. */
export function wantsNormalForm({ headers }: Pick<ApiRequest, 'headers'>): boolean {
  return headers[storedFormHeader] === undefined && !earlierPrograms.test(headers['user-agent'] ?? '');
}

/** Returns whether the Accept header prefers YAML over JSON. */
export function prefersYaml(accept: string | undefined): boolean {
  if (!accept?.toLowerCase().includes('yaml')) return false;
  return rangesOf(accept).find((range) => representationOf(range, {}))?.type === yaml;
}

/**
 * Throws ApiError NotAcceptable if the server cannot produce any format in the Accept header. For example, a
 * client that accepts only a Table gets this error when no Table is available, because it could not read
 * ordinary JSON.
 *
 * Set `isPlain` for endpoints that offer neither the Table nor the metadata-only format. Accept entries that
 * ask for those formats then do not match. `hasMessage` returns whether the response has a protobuf message.
 */
export function requireServable(
  accept: string | undefined,
  isPlain: boolean,
  hasMessage: () => boolean,
): void {
  const isProtobuf = requiresProtobuf(accept);
  if (!isProtobuf && !accept?.includes('as=')) return;
  const isServed = (range: MediaRange): boolean => {
    if (range.parameters.as === undefined) return !isProtobuf || hasMessage();
    const served = representationOf(range, {}, isProtobuf);
    return !isPlain && served !== undefined && served.type !== 'discovery';
  };
  if (rangesOf(accept).some(isServed)) return;
  throw new ApiError(
    'NotAcceptable',
    `only the following media types are accepted: application/json, application/yaml, ${protobufMediaType}`,
  );
}

const parsedHeaders = new Memo<string, readonly MediaRange[]>(100);

/** Returns the media ranges of an Accept header, most preferred first. */
function rangesOf(accept = ''): readonly MediaRange[] {
  return parsedHeaders.get(accept.slice(0, 4096), parseRanges);
}

function parseRanges(accept: string): MediaRange[] {
  const ranges = accept
    .split(',')
    .slice(0, maxRanges)
    .map((range) => {
      const [type = '', ...parameters] = range.split(';').map((part) => part.trim());
      return { type: type.toLowerCase(), parameters: parametersOf(parameters) };
    });
  if (!accept.includes('q=')) return ranges;
  const quality = ({ parameters: { q } }: MediaRange): number => (q === undefined ? 1 : Number(q) || 0);
  return ranges.sort((left, right) => quality(right) - quality(left));
}

const yaml = 'application/yaml';

function representationOf(
  { type, parameters: { as, g: group, v: version } }: MediaRange,
  query: { includeObject?: string },
  isProtobuf = false,
): Representation | undefined {
  if (
    isProtobuf ? type !== protobufMediaType || as === 'Table' : type !== 'application/json' && type !== yaml
  )
    return undefined;
  if (as === undefined) return { type: 'json' };
  if (as === 'APIGroupDiscoveryList' && group === 'apidiscovery.k8s.io') return discovery(version);
  if (group !== 'meta.k8s.io' || (version !== 'v1' && version !== 'v1beta1')) return undefined;
  if (as === 'Table') return { type: 'table', version, includeObject: includeObjectOf(query) };
  if (as === 'PartialObjectMetadata' || as === 'PartialObjectMetadataList')
    return { type: 'metadata', version };
  return undefined;
}

function parametersOf(parts: readonly string[]): MediaRange['parameters'] {
  return Object.fromEntries(parts.map((part) => part.split('=', 2)).filter(([name]) => name !== '__proto__'));
}

function discovery(version: string | undefined): Representation | undefined {
  return version === 'v2' || version === 'v2beta1' ? { type: 'discovery', version } : undefined;
}

function includeObjectOf({ includeObject }: { includeObject?: string }): IncludeObject {
  return includeObject === 'None' || includeObject === 'Object' ? includeObject : 'Metadata';
}

/** Returns the Content-Type for a representation. */
export function contentTypeOf(representation: Representation): string {
  return representation.type === 'discovery'
    ? `application/json;g=apidiscovery.k8s.io;v=${representation.version};as=APIGroupDiscoveryList`
    : 'application/json';
}
