import { archiveMutants } from "./archive-mutants.ts";
import { cancellationMutants } from "./cancellation-mutants.ts";
import { captureMutants } from "./capture-mutants.ts";
import { databaseMutants } from "./database-mutants.ts";
import { differenceMutants } from "./difference-mutants.ts";
import { disasterMutants } from "./disaster-mutants.ts";
import { diskMutants } from "./disk-mutants.ts";
import { edgeMutants } from "./edge-mutants.ts";
import { faultPointMutants } from "./fault-point-mutants.ts";
import { guestMutants } from "./guest-mutants.ts";
import { keyMutants } from "./key-mutants.ts";
import { leaseMutants } from "./lease-mutants.ts";
import { logMutants } from "./log-mutants.ts";
import { migrationMutants } from "./migration-mutants.ts";
import type { Mutant } from "./mutant.ts";
import { offlineMutants } from "./offline-mutants.ts";
import { outboxMutants } from "./outbox-mutants.ts";
import { raftMutants } from "./raft-mutants.ts";
import { replayMutants } from "./replay-mutants.ts";
import { servingMutants } from "./serving-mutants.ts";
import { shippingMutants } from "./shipping-mutants.ts";
import { sqlMutants } from "./sql-mutants.ts";
import { storageMutants } from "./storage-mutants.ts";
import { streamMutants } from "./stream-mutants.ts";
import { transactionMutants } from "./transaction-mutants.ts";
import { watchMutants } from "./watch-mutants.ts";

export const mutants: readonly Mutant[] = [
  ...storageMutants,
  ...raftMutants,
  ...edgeMutants,
  ...guestMutants,
  ...outboxMutants,
  ...logMutants,
  ...differenceMutants,
  ...shippingMutants,
  ...captureMutants,
  ...archiveMutants,
  ...streamMutants,
  ...watchMutants,
  ...transactionMutants,
  ...replayMutants,
  ...servingMutants,
  ...databaseMutants,
  ...migrationMutants,
  ...cancellationMutants,
  ...keyMutants,
  ...leaseMutants,
  ...disasterMutants,
  ...diskMutants,
  ...offlineMutants,
  ...sqlMutants,
  ...faultPointMutants,
];
