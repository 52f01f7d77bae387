import { useLayoutEffect, useState } from 'preact/hooks';
import type { ProcessRow } from '../../../admin/api/types.ts';
import { ProcessSelect } from '../../components/process-select.tsx';
import { type UrlParameters, useRoute } from '../../lib/route.ts';
import type { ViewProps } from '../view-props.ts';
import { NUMBER_FIELDS } from './number-fields.ts';

type Props = ViewProps & {
  readonly processes: readonly ProcessRow[];
  readonly onSubmit: (fields: UrlParameters) => void;
};

export function WhatIfForm({ group, processes, onSubmit }: Props) {
  const {
    add = '0',
    threads = '',
    remove = '',
    standbys = '',
    assignor = '',
  } = useRoute().parameters;
  const submitted = { add, threads, remove, standbys, assignor };
  const [fields, setFields] = useState(submitted);
  useLayoutEffect(() => setFields(submitted), [add, threads, remove, standbys, assignor]);
  const bind = (name: keyof typeof fields) => ({
    value: fields[name],
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) =>
      setFields({ ...fields, [name]: currentTarget.value }),
  });
  function numberField(
    name: keyof typeof NUMBER_FIELDS,
    attributes: { required?: boolean; placeholder?: string },
  ) {
    const { label, minimum, maximum } = NUMBER_FIELDS[name];
    return (
      <label>
        {label}
        <input type="number" min={minimum} max={maximum} {...attributes} {...bind(name)} />
      </label>
    );
  }
  return (
    <form
      class="fields padded"
      onSubmit={(event) => {
        event.preventDefault();
        onSubmit(fields);
      }}
    >
      {numberField('add', { required: true })}
      {numberField('threads', { placeholder: 'Group median' })}
      <ProcessSelect
        label="Remove instance"
        none="None"
        processes={processes}
        value={fields.remove}
        onChange={(processId) => setFields({ ...fields, remove: processId })}
      />
      {numberField('standbys', { placeholder: `Current (${group.standbyReplicas})` })}
      <label>
        Assignor
        <select {...bind('assignor')}>
          <option value="">Current ({group.assignor ?? 'none'})</option>
          {group.assignors.map((name) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </select>
      </label>
      <button type="submit">Simulate</button>
    </form>
  );
}
