import { useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { Segments } from '../../components/segments.tsx';
import { useRoute } from '../../lib/route.ts';
import type { ViewProps } from '../view-props.ts';
import { MachineDiagram } from './machine-diagram.tsx';
import { TransitionList } from './transition-list.tsx';

const MACHINES = { group: 'Group', member: 'Member', shard: 'Shard', migration: 'Migration' };

export function MachinesView({ group: { groupId } }: ViewProps) {
  const selected = useRoute().parameters['machine'];
  const { data, error } = useResource('machines', { group: groupId });
  const shown = data?.machines.find(({ name }) => name === selected) ?? data?.machines[0];
  return (
    <Loaded resource={{ data: shown, error }}>
      {(machine) => (
        <>
          <Card
            title={machine.title}
            actions={
              <Segments
                label="State machine"
                parameter="machine"
                selected={machine.name}
                options={MACHINES}
              />
            }
          >
            <MachineDiagram key={machine.name} machine={machine} />
          </Card>
          <Card title="Recent transitions">
            <TransitionList transitions={machine.transitions} />
          </Card>
        </>
      )}
    </Loaded>
  );
}
