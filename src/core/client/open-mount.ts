/** The response to a visitor's `Request` that an application has passed to `db.fetch`, if the database would let everybody in. */
export const openMountResponse = (): Response =>
  new Response(
    "forbidden: this database has no users, so a mounted db.fetch would let every visitor read and change all data: give it a cluster key or users, or open it with withoutClusterKey: true if your application authenticates these requests\n",
    { status: 403 },
  );
