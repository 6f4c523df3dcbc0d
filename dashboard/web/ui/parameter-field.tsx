/** The form control for one parameter of a template. */
import type { WorkflowTemplate } from '../../../api/kinds/resources.ts';

type Parameter = NonNullable<WorkflowTemplate['spec']['parameters']>[number];

export function textOf(value: unknown = ''): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

export function ParameterField({
  of: parameter,
  value,
  onValue,
}: {
  of: Parameter;
  value: string;
  onValue: (value: string) => void;
}) {
  const { name, type, description } = parameter;
  const id = `parameter-${name.replaceAll(' ', '-')}`;
  const isJson = type === 'list' || type === 'object';
  const choices = parameter.enum?.length
    ? parameter.enum.map(textOf)
    : type === 'boolean' && ['true', 'false'];
  const control = {
    id,
    value,
    required: parameter.default === undefined || type !== 'string',
    'aria-describedby': `${id}-help`,
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) => onValue(currentTarget.value),
  };
  const input =
    type === 'string' ? (
      <input {...control} />
    ) : (
      <input {...control} type="number" step={type === 'integer' ? 1 : 'any'} />
    );
  return (
    <div class="field">
      <label for={id}>{name}</label>
      {choices ? (
        <select {...control}>
          {[...new Set([textOf(parameter.default), ...choices])].map((choice) => (
            <option key={choice} value={choice}>
              {choice}
            </option>
          ))}
        </select>
      ) : isJson || textOf(parameter.default).includes('\n') ? (
        <textarea {...control} rows={3} />
      ) : (
        input
      )}
      <small id={`${id}-help`}>
        {[description, isJson && `A JSON ${type}.`, parameter.default === undefined && 'Required.']
          .filter(Boolean)
          .join(' ')}
      </small>
    </div>
  );
}
