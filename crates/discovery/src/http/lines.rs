//! An answer that goes on: it is read line by line, as the server sends it.

use std::time::Duration;

use reqwest::{Response, Url};
use tokio::time::timeout;

use super::{Client, Reply, Request, errors};
use crate::DiscoverError;
use crate::config::SecretText;

/// The answer to a request for lines.
#[derive(Debug)]
pub(crate) enum Opened {
    /// The status is 200, and lines follow.
    Lines(Lines),
    /// Any other status, with the whole answer.
    Refused(Reply),
}

/// The lines of an answer.
#[derive(Debug)]
pub(crate) struct Lines {
    response: Response,
    /// What was received after the last line.
    buffer: Vec<u8>,
    /// How much of `buffer` was searched for the end of a line.
    searched: usize,
    from: String,
    max_line: usize,
    longest: Duration,
}

impl Client {
    /// `GET url` for an answer that lasts up to `longest`. The client's own timeout counts until
    /// the answer begins, its `max_body` for each line.
    pub(crate) async fn lines(
        &self,
        url: &Url,
        token: Option<&SecretText>,
        longest: Duration,
    ) -> Result<Opened, DiscoverError> {
        self.lines_of(Request::get(url, token)?, longest).await
    }

    /// The same for any request.
    pub(crate) async fn lines_of(
        &self,
        request: Request,
        longest: Duration,
    ) -> Result<Opened, DiscoverError> {
        let from = self.server(request.url());
        let secrets = request.secrets();
        let request = request.timeout(longest);
        let server = from.clone();
        let late = |_| DiscoverError::Timeout {
            from: server.clone(),
            after: self.timeout,
        };
        let response = timeout(self.timeout, self.begin(request))
            .await
            .map_err(late)??;
        if response.status() != 200 {
            let reply = timeout(self.timeout, self.read(response, from, secrets)).await;
            return reply.map_err(late)?.map(Opened::Refused);
        }
        Ok(Opened::Lines(Lines {
            response,
            buffer: Vec::new(),
            searched: 0,
            from,
            max_line: self.max_body,
            longest,
        }))
    }
}

impl Lines {
    /// The next line without its end, or `None` after the last one. A line that the server did not
    /// finish is dropped. Cancelling this future loses nothing.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<u8>>, DiscoverError> {
        loop {
            let rest = self.buffer.get(self.searched..).unwrap_or_default();
            if let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
                let after = self.buffer.split_off(self.searched + end + 1);
                let mut line = std::mem::replace(&mut self.buffer, after);
                line.pop();
                self.searched = 0;
                return Ok(Some(line));
            }
            self.searched = self.buffer.len();
            if self.buffer.len() > self.max_line {
                return Err(DiscoverError::BodyTooLarge {
                    from: self.from.clone(),
                    limit: self.max_line,
                });
            }
            match self.response.chunk().await {
                Ok(Some(chunk)) => self.buffer.extend_from_slice(&chunk),
                Ok(None) => return Ok(None),
                Err(error) => return Err(errors::classify(&error, &self.from, self.longest)),
            }
        }
    }
}
