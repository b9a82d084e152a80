import type { LogIndex, Term } from "../base/mod.ts";
import type { ClusterSettings, KeysOff, WebhookPosition } from "../storage/log/mod.ts";

export type { ClusterSettings, KeysOff, WebhookPosition };

/** This node's view of the cluster's settings, and the way to change them. */
export interface SettingsService {
  /** Newest committed settings on this node. */
  readonly current: ClusterSettings;
  /**
   * Turns the recording of row changes on, or keeps it on for another hour. Returns once it is on here, with the entry
   * after which changes can be had. A text is the reason why it can't be: a member's version, or no leader.
   */
  keepCapturing(): Promise<{ readonly since: LogIndex } | string>;
  /**
   * Saves the webhook's position; null removes it. Only the leader of `term` can. False: this node isn't that leader any
   * more, or the write failed.
   */
  saveWebhook(position: WebhookPosition | null, term: Term): Promise<boolean>;
}
