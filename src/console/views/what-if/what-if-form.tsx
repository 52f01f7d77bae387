import { useLayoutEffect, useState } from 'preact/hooks';
import type { ProcessRow } from '../../../admin/api/types.ts';
import { escapeLine } from '../../../lib/escape.ts';
import { type UrlParameters, useRoute } from '../../lib/route.ts';
import type { ViewProps } from '../view-props.ts';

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
  return (
    <form
      class="fields padded"
      onSubmit={(event) => {
        event.preventDefault();
        onSubmit(fields);
      }}
    >
      <label>
        Add instances
        <input type="number" min="0" max="100" required {...bind('add')} />
      </label>
      <label>
        Threads per new instance
        <input type="number" min="1" max="64" placeholder="Group median" {...bind('threads')} />
      </label>
      <label>
        Remove instance
        <select {...bind('remove')}>
          <option value="">None</option>
          {processes.map(({ processId, name }) => (
            <option key={processId} value={processId}>
              {escapeLine(name)}
            </option>
          ))}
        </select>
      </label>
      <label>
        Standby replicas
        <input
          type="number"
          min="0"
          max="10"
          placeholder={`Current (${group.standbyReplicas})`}
          {...bind('standbys')}
        />
      </label>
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
