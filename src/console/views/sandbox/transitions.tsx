import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import type { LiveMachine, MachineEventsResponse } from '../../../admin/api/types.ts';
import { SANDBOX_GROUP, type SandboxResponse } from '../../../cli/demo/sandbox-api.ts';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { EmptyState } from '../../components/empty-state.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { ScrollArea } from '../../components/scroll-area.tsx';
import { groupHref, setParameters, useRoute } from '../../lib/route.ts';
import { EventList } from '../machines/event-list.tsx';
import { MomentDetails } from '../machines/moment-details.tsx';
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
  last.current =
    useResource('machine-events', { group: SANDBOX_GROUP, event, member }).data ?? last.current;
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
                actions={
                  <button
                    type="button"
                    disabled={!event && !member}
                    onClick={() => setParameters({ event: undefined, member: undefined })}
                  >
                    Now
                  </button>
                }
              >
                {events.length === 0 ? (
                  <EmptyState title="No state has changed yet" />
                ) : (
                  <EventList
                    timeline={{ ...timeline, events, earlier }}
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
