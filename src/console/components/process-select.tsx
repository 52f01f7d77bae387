import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ProcessRow } from '../../admin/api/types.ts';
import { escapeLine } from '../../lib/escape.ts';
import { hostAddress } from '../../lib/format.ts';
import { Text } from './text.tsx';

type Props = {
  readonly label: string;
  /** The text of the option that selects no process. */
  readonly none: string;
  readonly processes: readonly ProcessRow[];
  readonly omitsDraining?: boolean;
  /** A process id, or empty. */
  readonly value: string;
  readonly onChange: (processId: string) => void;
};

/** Selects a process. If that process can no longer be selected, clears the selection and says why. */
export function ProcessSelect({ label, none, processes, omitsDraining, value, onChange }: Props) {
  const choices = processes.filter(({ draining }) => !(omitsDraining && draining));
  const selected = choices.find(({ processId }) => processId === value);
  const lastSelected = useRef(selected);
  const [cleared, setCleared] = useState<Pick<ProcessRow, 'processId' | 'name'>>();

  useLayoutEffect(() => {
    if (selected !== undefined) lastSelected.current = selected;
    if (selected !== undefined || value === '') return;
    // A link can name a process that this list never had.
    const name =
      lastSelected.current?.processId === value
        ? lastSelected.current.name
        : 'The selected process';
    setCleared({ processId: value, name });
    onChange('');
  });

  const isCleared = ({ processId }: ProcessRow) => processId === cleared?.processId;
  const whyCleared =
    cleared && !choices.some(isCleared)
      ? `${cleared.name} ${processes.some(isCleared) ? 'is draining' : 'has left the group'}.`
      : undefined;
  // A narrow list cuts off the end of its selection, which is the part that tells processes apart.
  const note = selected === undefined ? whyCleared : `Selected: ${describe(selected)}`;
  return (
    <>
      <label>
        {label}
        <select
          value={value}
          onInput={({ currentTarget }) => {
            setCleared(undefined);
            onChange(currentTarget.value);
          }}
        >
          <option value="">{none}</option>
          {choices.map((process) => (
            <option key={process.processId} value={process.processId}>
              {escapeLine(describe(process))}
            </option>
          ))}
        </select>
      </label>
      {note !== undefined && (
        <p class={selected === undefined ? 'notice warning' : 'detail'} role="status">
          <Text>{note}</Text>
        </p>
      )}
    </>
  );
}

function describe({ name, host }: ProcessRow): string {
  return `${name} on ${hostAddress(host)}`;
}
