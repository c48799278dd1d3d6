//! Tokens for Azure's API: for an application with a secret or a workload identity, or for the
//! managed identity of this machine.

use std::path::PathBuf;

use futures_util::future::BoxFuture;
use reqwest::Url;

use crate::DiscoverError;
use crate::config::Renewable;
use crate::env::Env;
use crate::http::Client;
use crate::kit::token::{self, Login, Token, form, no_metadata};
use crate::platform::metadata::{Said, Service};

const ELSEWHERE: &str = "give this machine a managed identity with the role Reader, \
    or set tenant_id, client_id and secret_access_key";
const CHECK_SECRET: &str = "check tenant_id, client_id and secret_access_key, which expires";
const CHECK_FEDERATION: &str = "check tenant_id and client_id, and that the identity has a federated \
    credential with the token's issuer and subject";
const SUPPORTED: &str = "log in with an application's secret (tenant_id, client_id and \
    secret_access_key), a workload identity (federated_token_file), or the managed identity of a \
    virtual machine";
const JWT_BEARER: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

/// Who asks the API.
#[derive(Debug)]
pub(super) struct Account {
    pub(super) client: Client,
    /// The API for which the tokens are: `https://management.azure.com`.
    pub(super) audience: String,
    /// Without it the managed identity is used.
    pub(super) application: Option<Application>,
    /// The managed identity, if this machine has several.
    pub(super) identity: Option<String>,
    pub(super) metadata: Service,
    /// See [`other_endpoint`].
    pub(super) other_endpoint: Option<&'static str>,
}

/// The variable with which App Service, Container Apps or Arc name their own service for tokens.
pub(super) fn other_endpoint(env: &Env) -> Option<&'static str> {
    let mut names = ["IDENTITY_ENDPOINT", "MSI_ENDPOINT"].into_iter();
    names.find(|name| env.get(name).is_some())
}

/// An application that is registered in a tenant.
#[derive(Debug)]
pub(super) struct Application {
    /// Where its tokens are.
    pub(super) url: Url,
    pub(super) client_id: String,
    pub(super) proof: Proof,
}

/// How an application proves who it is.
#[derive(Debug)]
pub(super) enum Proof {
    Secret(Renewable),
    /// A token of an issuer that the application trusts, such as a Kubernetes cluster.
    TokenFile(PathBuf),
}

impl Login for Account {
    fn token(&self) -> BoxFuture<'_, Result<Token, DiscoverError>> {
        Box::pin(async {
            match &self.application {
                Some(application) => self.token_of(application).await,
                None => self
                    .token_of_machine()
                    .await
                    .map_err(|error| self.explain(error)),
            }
        })
    }
}

impl Account {
    /// A fact about this machine.
    pub(super) async fn own(&self, what: &str, cure: &str) -> Result<String, DiscoverError> {
        let path = format!("instance/compute/{what}?api-version=2021-02-01&format=text");
        let asked = self.metadata.required(&path).await;
        asked.map_err(|error| self.explain(no_metadata(&error, cure)))
    }

    /// Adds to an error of the metadata service that this host offers another login.
    fn explain(&self, error: DiscoverError) -> DiscoverError {
        match self.other_endpoint.filter(|_| self.application.is_none()) {
            Some(name) => DiscoverError::NotReady {
                what: format!("the login through ${name} is not supported, and {error}"),
                cure: SUPPORTED.into(),
            }
            .transient_if(error.is_transient()),
            None => error,
        }
    }

    async fn token_of_machine(&self) -> Result<Token, DiscoverError> {
        let mut path = format!(
            "identity/oauth2/token?api-version=2018-02-01&resource={}/",
            self.audience
        );
        if let Some(identity) = &self.identity {
            path += &format!("&client_id={identity}");
        }
        let said = self.metadata.token(&path).await;
        let token = match said.map_err(|error| no_metadata(&error, ELSEWHERE))? {
            Said::Text(text) => Token::read(text.as_bytes()),
            Said::Nothing => None,
        };
        token.ok_or_else(|| DiscoverError::NotReady {
            what: "the metadata service gives no token".into(),
            cure: ELSEWHERE.into(),
        })
    }

    async fn token_of(&self, application: &Application) -> Result<Token, DiscoverError> {
        let scope = format!("{}/.default", self.audience);
        let mut fields = vec![
            ("grant_type", "client_credentials"),
            ("client_id", &application.client_id),
            ("scope", &scope),
        ];
        let (field, proof, cure) = match &application.proof {
            Proof::Secret(secret) => ("client_secret", secret.current(), CHECK_SECRET),
            Proof::TokenFile(path) => {
                fields.push(("client_assertion_type", JWT_BEARER));
                ("client_assertion", token::in_file(path)?, CHECK_FEDERATION)
            }
        };
        fields.push((field, proof.expose()));
        let reply = self
            .client
            .send(form(&application.url, &fields, &proof))
            .await?;
        Token::issued(&reply, cure)
    }
}
