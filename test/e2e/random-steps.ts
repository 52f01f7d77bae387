import type { LogErrorName } from '../../actors/ports.ts';
import type { Profile } from '../../machines/model/profile.ts';
import type { TaskReport } from '../support/machines/simulated-member.ts';

/** One step of a random history. Client steps only send a request; `tick` lets the actors run. */
export type Step =
  | {
      readonly kind: 'heartbeat';
      readonly memberIndex: number;
      readonly report: TaskReport;
      readonly lost: boolean;
    }
  | { readonly kind: 'join'; readonly memberIndex: number; readonly lost: boolean }
  | { readonly kind: 'leave' | 'commit'; readonly memberIndex: number }
  | { readonly kind: 'advanceClock'; readonly ms: number }
  | { readonly kind: 'failAppend'; readonly error: LogErrorName }
  | { readonly kind: 'standbys'; readonly count: number }
  | {
      readonly kind:
        | 'tick'
        | 'addPartition'
        | 'deleteSource'
        | 'holdLog'
        | 'releaseLog'
        | 'holdRuns'
        | 'releaseRuns'
        | 'failRun'
        | 'toggleExtraTopic'
        | 'holdSearches'
        | 'releaseSearches'
        | 'failSearches'
        | 'delete'
        | 'restart';
    };

export type HistoryOptions = {
  readonly profile: Profile;
  readonly delayMs: number;
  readonly intervalMs: number;
  readonly warmups: number;
  /** Use an assignor that moves every task on each run. */
  readonly rotateTasks: boolean;
};
