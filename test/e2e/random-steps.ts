import type { LogErrorName } from '../../actors/ports.ts';
import type { Profile } from '../../machines/model/profile.ts';
import type { TaskReport } from '../support/machines/simulated-member.ts';

/** One step of a random history. Client steps only send a request; `tick` lets the actors run. */
export type Step =
  | {
      readonly kind: 'beat';
      readonly who: number;
      readonly said: TaskReport;
      readonly lost: boolean;
    }
  | { readonly kind: 'join'; readonly who: number; readonly lost: boolean }
  | { readonly kind: 'leave' | 'commit'; readonly who: number }
  | { readonly kind: 'pass'; readonly ms: number }
  | { readonly kind: 'failAppend'; readonly error: LogErrorName }
  | { readonly kind: 'standbys'; readonly count: number }
  | {
      readonly kind:
        | 'turn'
        | 'grow'
        | 'vanish'
        | 'holdLog'
        | 'releaseLog'
        | 'holdRuns'
        | 'releaseRuns'
        | 'failRun'
        | 'extra'
        | 'holdSearches'
        | 'releaseSearches'
        | 'failSearches'
        | 'delete'
        | 'restart';
    };

export type LawOptions = {
  readonly profile: Profile;
  readonly delayMs: number;
  readonly intervalMs: number;
  readonly warmups: number;
  /** Use an assignor that moves every task on each run. */
  readonly restless: boolean;
};
