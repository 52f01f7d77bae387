import { useContext, useEffect, useState } from 'preact/hooks';
import type { WhatIfRequest, WhatIfResponse } from '../../../admin/api/types.ts';
import { ConnectionStatus, refresh } from '../../api/live-updates.ts';
import { apiUrl, type Result, request } from '../../api/request.ts';
import { isTemporary, useResource } from '../../api/use-resource.ts';
import { Card } from '../../components/card.tsx';
import { EmptyState } from '../../components/empty-state.tsx';
import { Loaded } from '../../components/loaded.tsx';
import { type Route, setParameters, type UrlParameters, useRoute } from '../../lib/route.ts';
import type { ViewProps } from '../view-props.ts';
import { findInvalidNumber } from './number-fields.ts';
import { WhatIfForm } from './what-if-form.tsx';
import { WhatIfResult } from './what-if-result.tsx';

const IMPOSSIBLE_CHANGE = 422;
const HAS_LEFT = 'The instance to remove has left the group. Change the form, and select Simulate.';

/** Shows the what-if form and its result. A simulation is costly, so it runs only on request. */
export function WhatIfView({ group }: ViewProps) {
  const { groupId } = group;
  const members = useResource('members', { group: groupId });
  const { parameters } = useRoute();
  const body = requestBody(parameters);
  const invalidNumber = findInvalidNumber(parameters);
  // Undefined once a failure is out of date.
  const [result, setResult] = useState<Result<WhatIfResponse> | undefined>({});
  const [runCount, setRunCount] = useState(0);

  useEffect(() => {
    setResult({});
    if (body === undefined || invalidNumber !== undefined) return;
    const controller = new AbortController();
    void request<WhatIfResponse>(
      apiUrl('what-if', { group: groupId }),
      controller.signal,
      body,
    ).then((response) => {
      if (controller.signal.aborted) return;
      setResult(response);
      // The refusal may be about a process that has left while live updates were paused.
      if (response.status === IMPOSSIBLE_CHANGE) refresh();
    });
    return () => controller.abort();
  }, [groupId, body, invalidNumber, runCount]);

  const isLive = useContext(ConnectionStatus) === 'live';
  useEffect(() => {
    if (isLive && result?.error !== undefined && isTemporary(result.status)) setResult(undefined);
  }, [isLive]);

  function simulate(fields: UrlParameters): void {
    setParameters({ ...fields, page: undefined });
    setRunCount(runCount + 1);
  }

  // The server knows only the id of a process that has left.
  const { remove } = parameters;
  const hasLeft = remove && members.data?.processes.every(({ processId }) => processId !== remove);
  const error =
    invalidNumber ?? (result?.status === IMPOSSIBLE_CHANGE && hasLeft ? HAS_LEFT : result?.error);
  return (
    <>
      <Card
        title="Simulate a change"
        actions={<span class="muted">The group is not affected.</span>}
      >
        <Loaded resource={members}>
          {({ processes }) => (
            <WhatIfForm group={group} processes={processes} onSubmit={simulate} />
          )}
        </Loaded>
      </Card>
      {body === undefined || result === undefined ? (
        <EmptyState title="See which tasks would move">
          Describe a change, then select Simulate.
        </EmptyState>
      ) : (
        <Loaded resource={{ data: result.data, error }}>
          {(data) => <WhatIfResult result={data} isStale={data.groupEpoch < group.groupEpoch} />}
        </Loaded>
      )}
    </>
  );
}

/** Builds the request from the URL parameters. Returns undefined if they specify no simulation. */
function requestBody({
  add,
  threads,
  remove,
  standbys,
  assignor,
}: Route['parameters']): string | undefined {
  const change: WhatIfRequest = {
    ...(add && { addInstances: Number(add) }),
    ...(threads && { threads: Number(threads) }),
    ...(remove && { removeProcesses: [remove] }),
    ...(standbys && { standbys: Number(standbys) }),
    ...(assignor && { assignor }),
  };
  return Object.keys(change).length === 0 ? undefined : JSON.stringify(change);
}
