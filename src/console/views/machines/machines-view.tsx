import { useLayoutEffect, useRef } from 'preact/hooks';
import type { LiveMachine, MachineEventsResponse } from '../../../admin/api/types.ts';
import { type Resource, useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { ScrollArea } from '../../components/scroll-area.tsx';
import { Segments } from '../../components/segments.tsx';
import { setParameters, useRoute } from '../../lib/route.ts';
import type { ViewProps } from '../view-props.ts';
import { partSteps, selectableParts } from './chart-parts.ts';
import { EventFilters } from './event-filters.tsx';
import { EventList, HistoryNotices } from './event-list.tsx';
import { MachineDiagram } from './machine-diagram.tsx';
import { MomentDetails } from './moment-details.tsx';
import { ReplayControls } from './replay-controls.tsx';
import { StepWaits } from './step-waits.tsx';
import { journalTimeline, shardTimeline } from './timeline.ts';
import { TransitionList } from './transition-list.tsx';

const MACHINES = {
  group: 'Group',
  member: 'Member',
  handover: 'Handover',
  shard: 'Shard',
  migration: 'Migration',
};

export function MachinesView({ group: { groupId } }: ViewProps) {
  const selected = useRoute().parameters['machine'];
  const { data, error } = useResource('machines', { group: groupId });
  const shown = data?.machines.find(({ name }) => name === selected) ?? data?.machines[0];
  return (
    <Loaded resource={{ data: shown, error }}>
      {(machine) => <Inspector key={groupId} groupId={groupId} machine={machine} />}
    </Loaded>
  );
}

function Inspector({
  groupId,
  machine,
}: {
  readonly groupId: string;
  readonly machine: LiveMachine;
}) {
  const { parameters } = useRoute();
  const { member, rebalance, only, part } = parameters;
  // A link can ask for the first listed event, whose sequence only the response tells.
  const wantsFirst = parameters['event'] === 'first';
  const event = wantsFirst ? '' : (parameters['event'] ?? '');
  const { name, title } = machine;
  const isShard = name === 'shard';
  const hasHistory = name !== 'handover';
  const resource = useResource('machine-events', {
    group: groupId,
    event,
    member,
    rebalance,
    machine: name === 'migration' || (only && hasHistory && !isShard) ? name : undefined,
  });
  const data = useSteadyResponse(resource, `${event} ${member}`);
  const isLoading = (resource.data === undefined || wantsFirst) && resource.error === undefined;
  useLayoutEffect(() => {
    if (wantsFirst && resource.data) setParameters({ event: resource.data.firstSequence ?? '' });
  }, [wantsFirst, resource.data]);
  // The inspector is as tall as the window, so such a link scrolls the page's header away.
  const root = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (wantsFirst) root.current?.scrollIntoView();
  }, [data === undefined]);
  const timeline = isShard
    ? shardTimeline(machine, parameters)
    : journalTimeline(
        machine,
        hasHistory ? data : undefined,
        hasHistory ? { ...parameters, event } : {},
      );
  const chosen = partSteps(machine, part);
  // Changes of state come first, because a phone has room for only two rows.
  const steps =
    chosen.length > 0
      ? chosen
      : timeline.steps.toSorted((a, b) => Number(a.from === a.to) - Number(b.from === b.to));
  return (
    <div ref={root} class="split">
      {hasHistory && !isShard && <StepWaits sentences={data?.waits ?? undefined} />}
      <div class="machine">
        <Card
          title={title}
          actions={
            <Segments
              label="State machine"
              parameter="machine"
              selected={name}
              options={MACHINES}
            />
          }
        >
          <MachineDiagram
            key={name}
            machine={machine}
            timeline={timeline}
            selectable={selectableParts(machine, part)}
          />
        </Card>
        <div class="card" aria-live="polite">
          <ScrollArea label="Event, guard and actions">
            {steps.length > 0 ? (
              <TransitionList steps={steps} moment={chosen.length > 0 ? null : data?.moment} />
            ) : (
              <p class="muted padded">
                {timeline.shown && !isShard
                  ? 'No machine took a transition at this event.'
                  : hasHistory
                    ? 'Select an event, an arrow or a state to see its XState event, guard and actions.'
                    : 'Headgate keeps no history of this machine. Select an arrow or a state to see its XState event, guard and actions.'}
              </p>
            )}
          </ScrollArea>
        </div>
      </div>
      {hasHistory && (
        <div class="inspector" aria-busy={isLoading || undefined}>
          <Card
            title="Events"
            actions={<ReplayControls timeline={timeline} isLoading={isLoading} />}
          >
            {!isShard && (
              <EventFilters groupId={groupId} machine={name} members={data?.members ?? []} />
            )}
            <Loaded resource={isShard ? { data: null } : { data, error: resource.error }}>
              {(response: MachineEventsResponse | null) => (
                <>
                  {response && <HistoryNotices history={response} />}
                  <EventList timeline={timeline} />
                </>
              )}
            </Loaded>
          </Card>
          <MomentDetails timeline={timeline} moment={isShard ? undefined : data?.moment} />
        </div>
      )}
    </div>
  );
}

/**
 * Keeps the last response while the next one loads, so that stepping does not blank the view. A past
 * moment cannot change, so an exact one is kept even if a refresh races with a change to the group.
 */
function useSteadyResponse(
  { data }: Resource<MachineEventsResponse>,
  selection: string,
): MachineEventsResponse | undefined {
  const last = useRef<{ selection: string; data: MachineEventsResponse } | undefined>(undefined);
  if (data !== undefined) {
    const known = last.current?.selection === selection ? last.current.data.moment : null;
    const isBetter =
      known?.event && known.accuracy === 'exact' && data.moment?.accuracy !== 'exact';
    last.current = { selection, data: isBetter ? { ...data, moment: known } : data };
  }
  return last.current?.data;
}
