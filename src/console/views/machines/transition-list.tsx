import type { DefinedTransition, MachineStep, Moment } from '../../../admin/api/types.ts';
import { Id } from '../../components/text.tsx';
import { formatNumber } from '../../lib/format.ts';
import { testedFields } from './tested-fields.ts';

const LIST = new Intl.ListFormat('en-GB');

type Props = {
  readonly steps: readonly MachineStep[];
  /** The moment after the steps, if they were taken and not merely selected in a chart. */
  readonly moment: Moment | null | undefined;
};

/** Shows the XState event, guard and actions of each step. Equal steps share a row. */
export function TransitionList({ steps, moment }: Props) {
  const rows = Map.groupBy(steps, ({ machine, member, from, to, transition }) => {
    const { event, trigger, guard, earlierGuards, actions } = transition ?? {};
    return JSON.stringify([
      machine,
      member && from,
      to,
      event,
      trigger,
      guard,
      earlierGuards,
      actions,
    ]);
  });
  return (
    <ul class="transitions" aria-label="Transitions">
      {Array.from(
        rows,
        ([key, [step, ...others]]) =>
          step && <Row key={key} step={step} others={others} moment={moment} />,
      )}
    </ul>
  );
}

type RowProps = Pick<Props, 'moment'> & {
  readonly step: MachineStep;
  readonly others: readonly MachineStep[];
};

function Row({ step, others, moment }: RowProps) {
  const { machine, member, to, transition } = step;
  const sources = new Set([step, ...others].flatMap(({ from }) => from ?? []));
  return (
    <li>
      <p>
        <span class="muted">
          <Id>{member?.name ?? machine}</Id>
          {member && others.length > 0 && ` and ${formatNumber(others.length)} more`}
        </span>{' '}
        <strong>{`${[...sources].join(', ')} → ${to}`.trimStart()}</strong>
      </p>
      {transition ? (
        <Facts transition={transition} moment={moment} />
      ) : (
        <p>No event: {withoutEvent(step)}.</p>
      )}
    </li>
  );
}

function Facts({
  transition,
  moment,
}: Pick<Props, 'moment'> & { readonly transition: DefinedTransition }) {
  const { guard, earlierGuards, actions } = transition;
  const fields = moment ? testedFields(transition, moment) : [];
  return (
    <dl>
      <div>
        <dt>Event</dt>
        <dd>
          <code>{eventType(transition)}</code>
        </dd>
      </div>
      <div>
        <dt>Guard</dt>
        <dd>
          {guard === null ? 'none' : <code>{guard}</code>}
          {earlierGuards.length > 0 && (
            <span class="detail"> after {LIST.format(earlierGuards)} failed</span>
          )}
        </dd>
      </div>
      <div>
        <dt>Actions</dt>
        <dd>
          {actions.length === 0 ? 'none' : actions.map((name) => <code key={name}>{name}</code>)}
        </dd>
      </div>
      {fields.length > 0 && (
        <div>
          <dt>Fields</dt>
          <dd class="detail">{fields.join(', ')}</dd>
        </div>
      )}
    </dl>
  );
}

/** XState generates the event of an invoked or delayed transition, so its trigger is named. */
export function eventType({ event, trigger }: DefinedTransition): string {
  if (trigger === null) return event;
  return trigger.kind === 'after' ? `after ${trigger.delay}` : `${trigger.actor} ${trigger.kind}`;
}

function withoutEvent({ machine, to }: MachineStep): string {
  if (machine !== 'member') return 'the phase changed with the deletion or creation of the group';
  return to === 'removed'
    ? 'the member is deleted with its group'
    : 'the member starts in this state';
}
