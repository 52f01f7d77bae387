import type { Diagnosis } from '../../../admin/api/types.ts';
import { Card } from '../../components/card.tsx';
import { TaskLink } from '../../components/task-link.tsx';
import { Id, Text } from '../../components/text.tsx';
import { groupHref } from '../../lib/route.ts';

type Props = { readonly group: { readonly groupId: string; readonly diagnosis: Diagnosis } };

export function Findings({ group: { groupId, diagnosis } }: Props) {
  if (diagnosis.findings.length === 0) return null;
  return (
    <Card title="Findings">
      <div class="padded">
        {diagnosis.findings.map(({ kind, severity, text, advice, members, tasks }, index) => (
          <div key={`${kind}-${index}`} class={`event lines ${severity}`}>
            <strong>
              <Text>{text}</Text>
            </strong>
            {advice !== null && (
              <p class="muted">
                <Text>{advice}</Text>
              </p>
            )}
            <div class="row">
              {members.map(({ memberId, name }) => (
                <a key={memberId} href={groupHref(groupId, 'tasks', { q: memberId })}>
                  <Id>{name}</Id>
                </a>
              ))}
              <div class="chips">
                {tasks.map((task) => (
                  <TaskLink key={task} task={task} />
                ))}
              </div>
            </div>
          </div>
        ))}
      </div>
    </Card>
  );
}
