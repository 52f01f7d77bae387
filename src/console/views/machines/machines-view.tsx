import { useLayoutEffect, useRef } from 'preact/hooks';
import type { LiveMachine, MachineEventsResponse } from '../../../admin/api/types.ts';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Segments } from '../../components/segments.tsx';
import { setParameters, useRoute } from '../../lib/route.ts';
import type { ViewProps } from '../view-props.ts';
import { partSteps, selectableParts } from './chart-parts.ts';
import { EventFilters } from './event-filters.tsx';
import { EventList, HistoryNotices, UnknownEventNotice } from './event-list.tsx';
import { MachineDiagram } from './machine-diagram.tsx';
import { MomentDetails } from './moment-details.tsx';
import { ReplayControls } from './replay-controls.tsx';
import { StepWaits } from './step-waits.tsx';
import { journalTimeline, shardTimeline } from './timeline.ts';
import { TransitionList } from './transition-list.tsx';
import { useSteadyResponse } from './use-steady-response.ts';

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
  // The replay is as tall as the window, so such a link scrolls the page's header away.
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
  // Changes of state come first, because later rows can be below the window.
  const steps =
    chosen.length > 0
      ? chosen
      : timeline.steps.toSorted((a, b) => Number(a.from === a.to) - Number(b.from === b.to));
  return (
    <div ref={root} class={hasHistory ? 'replay' : 'stack'}>
      {hasHistory && (
        <div class="inspector" aria-busy={isLoading || undefined}>
          <Card
            title="Events"
            actions={<ReplayControls timeline={timeline} isLoading={isLoading} />}
          >
            {!isShard && (
              <EventFilters groupId={groupId} machine={name} members={data?.members ?? []} />
            )}
            <Loaded resource={isShard ? { data: null } : { ...resource, data }} isLinked>
              {(response: MachineEventsResponse | null) => (
                <>
                  {timeline.isUnknown && <UnknownEventNotice />}
                  {response && <HistoryNotices history={response} />}
                  <EventList timeline={timeline} />
                </>
              )}
            </Loaded>
          </Card>
        </div>
      )}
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
      </div>
      <div class="card taken" aria-live="polite">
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
      </div>
      {hasHistory && (
        <MomentDetails timeline={timeline} moment={isShard ? undefined : data?.moment} />
      )}
    </div>
  );
}
