/** `gantry app catalog`. */
import type { TemplateParameter } from '../../api/kinds/applications/template-definition.ts';
import { printable } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import {
  catalogEntryOf,
  findTemplate,
  listTemplates,
  readClusterDefaults,
} from '../../operations/apps/templates/catalog.ts';
import type { CommandFunction } from '../command.ts';
import { printServerWarning } from '../output/server-warning.ts';

export const showCatalog: CommandFunction = async (context, [name]) => {
  const { io } = context;
  const { client } = await context.session();
  if (name !== undefined) {
    const { description, parameters } = catalogEntryOf(
      await findTemplate(client, name),
      await readClusterDefaults(client),
    );
    const usage = `gantry app create NAME --template ${name} [--set PARAMETER=VALUE]...`;
    io.out(printable(`${description}\n\n  ${usage}\n\n${parameters.map(parameterText).join('')}`, io));
    return 0;
  }
  const { templates, problems } = await listTemplates(client);
  const rows = templates.map((template) => [template.name, template.description]);
  io.out(printable(formatTable([['TEMPLATE', 'DESCRIPTION'], ...rows]), io));
  for (const problem of problems) printServerWarning(io, problem);
  return 0;
};

function parameterText(parameter: TemplateParameter): string {
  const { name, type, references, minimum, immutable, description } = parameter;
  const facts = [
    parameter.enum?.join('|') ?? references ?? type,
    parameter.default === undefined ? 'required' : `default: ${parameter.default || 'none'}`,
    minimum && `at least ${minimum}`,
    immutable && 'cannot change later',
    parameter.growsOnly && 'can only grow',
    parameter.keepsData && 'not lowered by a rollback',
  ];
  return `${name} (${facts.filter(Boolean).join('; ')})\n    ${description}\n`;
}
