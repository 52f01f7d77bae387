import type { ComponentChildren } from 'preact';
import type { LiveMachine, MachineEventsResponse } from '../../../admin/api/types.ts';
import { SANDBOX_GROUP, type SandboxResponse } from '../../../cli/demo/sandbox-api.ts';
import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { EmptyState } from '../../components/empty-state.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Id } from '../../components/text.tsx';
import { groupHref, setParameters, useRoute } from '../../lib/route.ts';
import { EventList, UnknownEventNotice } from '../machines/event-list.tsx';
import { MomentDetails } from '../machines/moment-details.tsx';
import { ReplayControls } from '../machines/replay-controls.tsx';
import { StepWaits } from '../machines/step-waits.tsx';
import { journalTimeline } from '../machines/timeline.ts';
import { TransitionList } from '../machines/transition-list.tsx';
import { useSteadyResponse } from '../machines/use-steady-response.ts';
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
  const resource = useResource('machine-events', { group: SANDBOX_GROUP, event, member });
  const isLoading = resource.data === undefined && resource.error === undefined;
  const history = useSteadyResponse(resource, `${event} ${member}`);
  const events = history?.events.filter(({ atMs }) => atMs >= (lastAction?.atMs ?? 0)) ?? [];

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

  if (machines.status === 404) {
    return (
      <EmptyState title="The group has no processes">
        <p>The coordinator has deleted the empty group. Start a process to create it again.</p>
      </EmptyState>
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
            <div class="inspector stack">
              <Card
                title={lastAction ? 'Events since your last action' : 'Events'}
                actions={<ReplayControls timeline={listed} isLoading={isLoading} />}
              >
                {member && <MemberFilter memberId={member} members={history?.members ?? []} />}
                {timeline.isUnknown && <UnknownEventNotice />}
                <Loaded resource={{ ...resource, data: history }} isLinked>
                  {() =>
                    events.length === 0 && !member ? (
                      <EmptyState title="No state has changed yet" />
                    ) : (
                      <EventList
                        timeline={listed}
                        isNumbered
                        startMs={earlier === 0 ? lastAction?.atMs : undefined}
                      />
                    )
                  }
                </Loaded>
              </Card>
              {timeline.shown && <StepWaits sentences={history?.waits ?? undefined} />}
              {history && (event || member) && (
                <MomentDetails timeline={timeline} moment={history?.moment} />
              )}
              {timeline.steps.length > 0 && (
                <div class="card">
                  <TransitionList steps={timeline.steps} moment={history?.moment} />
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
