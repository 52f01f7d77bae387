import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import type { LiveMachine, MachineEventsResponse } from '../../../admin/api/types.ts';
import { SANDBOX_GROUP, type SandboxResponse } from '../../../cli/demo/sandbox-api.ts';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { EmptyState } from '../../components/empty-state.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { ScrollArea } from '../../components/scroll-area.tsx';
import { Id } from '../../components/text.tsx';
import { groupHref, setParameters, useRoute } from '../../lib/route.ts';
import { EventList } from '../machines/event-list.tsx';
import { MomentDetails } from '../machines/moment-details.tsx';
import { ReplayControls } from '../machines/replay-controls.tsx';
import { journalTimeline } from '../machines/timeline.ts';
import { TransitionList } from '../machines/transition-list.tsx';
import { OutlineChart } from './outline-chart.tsx';

type Props = Pick<SandboxResponse, 'charts' | 'lastAction'> & {
  /** Goes above the two charts. */
  readonly children: ComponentChildren;
};

/** Shows the group and member machines, and beside them the events since the user's last action. */
export function Transitions({ charts, lastAction, children }: Props) {
  const { parameters } = useRoute();
  const { event, member } = parameters;
  const machines = useResource('machines', { group: SANDBOX_GROUP });
  // Keeping the last response stops the page from collapsing while another event loads.
  const last = useRef<MachineEventsResponse | undefined>(undefined);
  const resource = useResource('machine-events', { group: SANDBOX_GROUP, event, member });
  last.current = resource.data ?? last.current;
  const isLoading = resource.data === undefined && resource.error === undefined;
  const history = last.current;
  const events =
    history?.events.filter(({ atMs, isWait }) => !isWait && atMs >= (lastAction?.atMs ?? 0)) ?? [];

  function chart(machine: LiveMachine, name: 'group' | 'member') {
    const { states, shown } = journalTimeline(machine, history, parameters);
    const taken = events.flatMap(({ sequence, changes }, index) =>
      changes
        .filter((change) => change.machine === name && sequence === (shown?.sequence ?? sequence))
        .map((change) => ({ ...change, label: String(index + 1) })),
    );
    const href = groupHref(SANDBOX_GROUP, 'machines', { machine: name, event });
    return (
      <Card title={machine.title} actions={<a href={href}>Full chart</a>}>
        <OutlineChart
          chart={charts[name]}
          current={states.map(({ state }) => state)}
          taken={taken}
        />
      </Card>
    );
  }

  return (
    <Loaded resource={machines}>
      {(data) => {
        const find = (name: string) => data.machines.find((m) => m.name === name) as LiveMachine;
        const timeline = journalTimeline(find('group'), history, parameters);
        const earlier = events.length === history?.events.length ? timeline.earlier : 0;
        const listed = { ...timeline, events, earlier, firstSequence: events[0]?.sequence ?? null };
        return (
          <>
            <div class="stack">
              {children}
              {chart(find('group'), 'group')}
              {chart(find('member'), 'member')}
            </div>
            <div class="inspector">
              <Card
                title={lastAction ? 'Events since your last action' : 'Events'}
                actions={<ReplayControls timeline={listed} isLoading={isLoading} />}
              >
                {member && <MemberFilter memberId={member} members={history?.members ?? []} />}
                {events.length === 0 && !member ? (
                  <EmptyState title="No state has changed yet" />
                ) : (
                  <EventList
                    timeline={listed}
                    isNumbered
                    startMs={earlier === 0 ? lastAction?.atMs : undefined}
                  />
                )}
              </Card>
              {(event || member) && <MomentDetails timeline={timeline} moment={history?.moment} />}
              {timeline.steps.length > 0 && (
                <div class="card">
                  <ScrollArea label="Event, guard and actions">
                    <TransitionList steps={timeline.steps} moment={history?.moment} />
                  </ScrollArea>
                </div>
              )}
            </div>
          </>
        );
      }}
    </Loaded>
  );
}

/** A member's name in the selected moment is a link that filters the events. */
function MemberFilter({
  memberId,
  members,
}: Pick<MachineEventsResponse, 'members'> & { readonly memberId: string }) {
  return (
    <p class="notice info row" role="status">
      <span>
        Only the events of{' '}
        <Id>{members.find((member) => member.memberId === memberId)?.name ?? memberId}</Id>
      </span>
      <button type="button" class="link" onClick={() => setParameters({ member: undefined })}>
        Show all
      </button>
    </p>
  );
}
