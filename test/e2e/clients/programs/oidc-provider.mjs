// An OpenID provider on loopback. Arguments: its port, and a JSON array of private keys, of which the first signs.
import Provider from "oidc-provider";

const [port, keys] = process.argv.slice(2).map((text) => JSON.parse(text));
const { alg } = keys[0];
const provider = new Provider(`http://127.0.0.1:${port}`, {
  jwks: { keys },
  clients: ["reports", "billing", "stranger"].map((name) => ({
    client_id: name,
    client_secret: "secret",
    grant_types: ["client_credentials"],
    response_types: [],
    id_token_signed_response_alg: alg,
  })),
  ttl: { ClientCredentials: (context) => Number(context.get("x-lifetime")) },
  features: {
    devInteractions: { enabled: false },
    clientCredentials: { enabled: true },
    resourceIndicators: {
      getResourceServerInfo: (_, audience) => ({
        scope: "",
        audience,
        accessTokenFormat: "jwt",
        jwt: { sign: { alg } },
      }),
    },
  },
});
provider.listen(port, "127.0.0.1", () => process.send("listening"));
process.on("disconnect", () => process.exit());
