/** The payload of a shard timer. `sweep` is the periodic check for expired offsets. */
export type TimerPurpose =
  | { readonly type: 'session'; readonly groupId: string; readonly memberId: string }
  | {
      readonly type: 'rebalance';
      readonly groupId: string;
      readonly memberId: string;
      readonly memberEpoch: number;
    }
  | {
      readonly type: 'predecessor';
      readonly groupId: string;
      readonly memberId: string;
      readonly silenceMs: number;
    }
  | { readonly type: 'suspectCheck'; readonly groupId: string }
  | { readonly type: 'silenceCheck'; readonly groupId: string }
  | { readonly type: 'initialDelay'; readonly groupId: string }
  | { readonly type: 'deferral'; readonly groupId: string; readonly run: number }
  | { readonly type: 'sweep' };
