/** The response to a visitor's `Request` that an application has passed to `db.fetch`, if the database would let everybody in. */
export const openMountResponse = (): Response =>
  new Response(
    "forbidden: the database has no users, so every visitor could change all data: give it a cluster key or users, or set withoutClusterKey if you authenticate these requests\n",
    { status: 403 },
  );
