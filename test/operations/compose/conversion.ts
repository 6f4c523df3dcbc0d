/** Converts a Compose project for a test, and finds its objects. */
import type { Job, Service } from '../../../api/kinds/resources.ts';
import { type ConvertOptions, convertProject } from '../../../operations/compose/objects/convert.ts';
import { corpusPath, directoryWith, type Files, projectIn } from './projects.ts';

export async function converted(source: string | Files, options?: ConvertOptions) {
  const warnings: string[] = [];
  const directory = typeof source === 'string' ? corpusPath(source) : directoryWith(source);
  const conversion = await convertProject(projectIn(directory, warnings), options);
  const ofKind = (kind: string) =>
    conversion.objects.map(({ object }) => object).filter((object) => object.kind === kind);
  const find = (kind: string, name: string) => ofKind(kind).find(({ metadata }) => metadata.name === name);
  const job = (name: string) => (find('Job', name) as Job).spec;
  return {
    conversion,
    warnings: warnings.map((text) => text.replace(/^\S*\//, '')),
    names: (kind: string) => ofKind(kind).map(({ metadata }) => metadata.name),
    find,
    job,
    container: (name: string) => job(name).template.spec.containers[0]!,
    service: (name: string) => (find('Service', name) as Service).spec,
  };
}

/** The given lines start at line 4. */
export const app = (...lines: string[]): Files => ({
  'compose.yaml': `services:\n  app:\n    image: app:1\n    ${lines.join('\n    ')}\n`,
});
