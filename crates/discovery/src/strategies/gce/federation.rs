//! Workload identity federation: exchanges the token of another identity provider for one of
//! Google. The file of type `external_account` and the steps are
//! in <https://google.aip.dev/auth/4117>.

use std::path::Path;

use reqwest::header::AUTHORIZATION;
use reqwest::{Method, Url};
use serde_json::{Value, json};

use super::login::{SCOPE, unusable};
use crate::DiscoverError;
use crate::clip::clip;
use crate::config::SecretText;
use crate::http::{self, Client, Request};
use crate::kit::token::{self, Token, form, not_issued};

/// Impersonation needs this scope.
const PLATFORM: &str = "https://www.googleapis.com/auth/cloud-platform";
/// The life of a service account's token in seconds, unless the file sets one.
const LIFETIME: u64 = 3_600;

const REWRITE: &str = "write it with `gcloud iam workload-identity-pools create-cred-config \
    --credential-source-file`";

/// A token for the external account in `file`, which was read at `path`.
pub(super) async fn token(
    client: &Client,
    path: &Path,
    file: &Value,
) -> Result<Token, DiscoverError> {
    let account = Account { path, file };
    let token = account.exchange(client).await?;
    if file["service_account_impersonation_url"].is_null() {
        return Ok(token);
    }
    account.impersonate(client, &token.secret).await
}

struct Account<'a> {
    path: &'a Path,
    file: &'a Value,
}

impl Account<'_> {
    /// Asks the Security Token Service (RFC 8693).
    async fn exchange(&self, client: &Client) -> Result<Token, DiscoverError> {
        let subject = self.subject_token()?;
        let payer = self.file["workforce_pool_user_project"].as_str();
        let options = payer.map(|project| json!({"userProject": project}).to_string());
        let mut fields = vec![
            (
                "grant_type",
                "urn:ietf:params:oauth:grant-type:token-exchange",
            ),
            (
                "requested_token_type",
                "urn:ietf:params:oauth:token-type:access_token",
            ),
            ("audience", self.text("audience")?),
            ("scope", PLATFORM),
            ("subject_token_type", self.text("subject_token_type")?),
            ("subject_token", subject.expose()),
        ];
        fields.extend(options.as_deref().map(|options| ("options", options)));
        let reply = client
            .send(form(&self.url("token_url")?, &fields, &subject).accepting_any())
            .await?;
        let cure =
            "check that the pool's provider accepts the token's issuer, audience and attributes";
        Token::issued(&reply, cure)
    }

    /// Asks `generateAccessToken` of the IAM Service Account Credentials API.
    async fn impersonate(
        &self,
        client: &Client,
        federated: &SecretText,
    ) -> Result<Token, DiscoverError> {
        let lifetime =
            self.file["service_account_impersonation"]["token_lifetime_seconds"].as_u64();
        let lifetime = lifetime.unwrap_or(LIFETIME);
        let bearer = SecretText::new(format!("Bearer {}", federated.expose()));
        let request = Request::new(Method::POST, self.url("service_account_impersonation_url")?)
            .accepting_any()
            .json(&json!({"scope": [SCOPE], "lifetime": format!("{lifetime}s")}))
            .secret_header(AUTHORIZATION, &bearer)?;
        let reply = client.send(request).await?;
        let said: Value = reply.json().unwrap_or_default();
        match said["accessToken"].as_str() {
            // Unlike `expireTime`, the lifetime doesn't depend on this host's clock.
            Some(token) if reply.status == 200 => Ok(Token::new(token.to_owned(), lifetime)),
            _ => {
                let cure = "give the external identity the role Workload Identity User on the service account";
                Err(not_issued(&reply, cure))
            }
        }
    }

    /// The token of the other provider.
    fn subject_token(&self) -> Result<SecretText, DiscoverError> {
        let source = &self.file["credential_source"];
        let Some(file) = source["file"].as_str().map(Path::new) else {
            // A source of AWS has a `url`, too.
            let mut others = ["environment_id", "executable", "certificate", "url"].into_iter();
            return Err(
                self.wrong(&match others.find(|key| !source[*key].is_null()) {
                    Some(key) => format!("credential_source.{key} is not supported, only file is"),
                    None => "it has no credential_source.file".to_owned(),
                }),
            );
        };

        let field = source["format"]["subject_token_field_name"].as_str();
        match (source["format"]["type"].as_str(), field) {
            (None | Some("text"), _) => token::in_file(file),
            (Some("json"), Some(field)) => {
                let text = token::in_file(file)?;
                let json: Value = serde_json::from_str(text.expose()).unwrap_or_default();
                let token = json[field].as_str().filter(|token| !token.is_empty());
                token.map(SecretText::new).ok_or_else(|| {
                    let why = format!("it is not JSON with a token in {:?}", clip(field));
                    unusable(
                        file,
                        &why,
                        "correct credential_source.format in the credentials file",
                    )
                })
            }
            _ => Err(self.wrong(
                "credential_source.format is neither text nor json with subject_token_field_name",
            )),
        }
    }

    fn text(&self, key: &str) -> Result<&str, DiscoverError> {
        let text = self.file[key].as_str();
        text.ok_or_else(|| self.wrong(&format!("it has no {key}")))
    }

    fn url(&self, key: &str) -> Result<Url, DiscoverError> {
        let url = http::parse_url(self.text(key)?);
        url.map_err(|why| self.wrong(&format!("its {key} is not an address: {why}")))
    }

    fn wrong(&self, why: &str) -> DiscoverError {
        unusable(self.path, why, REWRITE)
    }
}
