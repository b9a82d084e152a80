/** The parts of the corpus. Each has nodes of its own, and a file of recorded answers of the last release in `test/fixtures/corpus`. */
import { clusterKey } from "../../../support/cluster-key.ts";
import { type Answer, finished, type Subject } from "./answers.ts";
import { flagAnswers, shellAnswers } from "./command-cases.ts";
import { guestAnswers, outboxAnswers } from "./guest-cases.ts";
import { apiCases, followerCases } from "./http-cases.ts";
import { answerOf, type HttpCase, runHttpCases } from "./http-runner.ts";
import { keyCases } from "./key-cases.ts";
import { libsqlCases, type SocketCase, socketCases, userSocketCases } from "./libsql-cases.ts";
import { packageAnswers } from "./package-cases.ts";
import { rawCases } from "./raw-cases.ts";
import { retryCases } from "./retry-cases.ts";
import { runRawCase, runSocketCase } from "./socket-runner.ts";
import { Stage, type StagedNode } from "./stage.ts";
import { userCases } from "./user-cases.ts";

async function ask(
  { port }: StagedNode,
  cases: readonly HttpCase[],
  sockets: readonly SocketCase[] = [],
): Promise<readonly Answer[]> {
  const answers = (await runHttpCases(port, cases)).map(answerOf);
  for (const socket of sockets) answers.push(await runSocketCase(port, socket));
  return answers;
}

/** No election may begin because the machine stalls. */
const longRaftTimeouts = ["heartbeat", "election", "leader-lease"].map((name) => `-raft-${name}-timeout=20s`);

const parts: Readonly<Record<string, (stage: Stage) => Promise<readonly Answer[]>>> = {
  api: async (stage) => ask(await stage.node("n1"), apiCases),
  libsql: async (stage) => ask(await stage.node("n1"), libsqlCases, socketCases),
  users: async (stage) => ask(await stage.node("n1", stage.authFlags()), userCases, userSocketCases),
  keys: async (stage) => ask(await stage.node("n1", ["-cluster-key", stage.file("cluster.key", clusterKey)]), keyCases),
  retries: async (stage) => ask(await stage.node("n1"), retryCases),
  async follower(stage) {
    const { raftAddress } = await stage.node("n1", longRaftTimeouts);
    return ask(await stage.node("n2", [...longRaftTimeouts, "-join", raftAddress]), followerCases);
  },
  async raw(stage) {
    const { port } = await stage.node("n1");
    const answers: Answer[] = [];
    for (const [name, bytes] of Object.entries(rawCases())) answers.push(await runRawCase(port, name, bytes));
    return answers;
  },
  guests: guestAnswers,
  outbox: outboxAnswers,
  flags: flagAnswers,
  shell: shellAnswers,
  package: packageAnswers,
};

export const partNames: readonly string[] = Object.keys(parts);

/** Runs one part against a build. */
export async function answersOf(part: string, subject: Subject): Promise<readonly Answer[]> {
  const work = parts[part];
  if (work === undefined) throw new Error(`expected one of the parts ${partNames.join(", ")}, found "${part}"`);
  return finished(await Stage.run(subject, work));
}
